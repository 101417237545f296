import { symlink } from 'node:fs/promises'
import { basename, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type Plugin } from 'esbuild'
import { bundleOptions } from '../../support/build.ts'
import { project } from '../../support/project.ts'
import { editedSources, type SourceEdit } from '../../support/source-edit.ts'

/** A known bug, as text replacements in the source. The simulator must detect it. */
export interface Mutant {
  name: string
  /** Number in the list of known mistakes in docs/internals/raft.md. */
  mistake: number
  edits: readonly SourceEdit[]
  /** A seed that detects this mutant. If it no longer does, `npm run simulate -- --mutants` finds another one. */
  seed: number
  /** The invariant that must detect this mutant. By default, any invariant may. */
  invariant?: string
}

/**
 * Compiles modules of the project and their imports into a folder, with edits to their source.
 *
 * @throws Error when an edit does not fit the source, or the result does not compile
 */
export async function plant (
  edits: readonly SourceEdit[], folder: string, modules = ['test/simulation/environment/code-under-test.ts']
): Promise<void> {
  const sources = editedSources(edits)
  // Each file that matches costs a call from the process of esbuild.
  const filter = new RegExp(`(${edits.map(({ file }) => basename(file)).join('|')})$`)
  const setup: Plugin['setup'] = ({ onLoad }) => onLoad({ filter }, ({ path }) => {
    const contents = sources.get(relative(project, path))
    return contents === undefined ? undefined : { contents, loader: 'ts' }
  })
  await build({
    ...bundleOptions,
    stdin: { contents: modules.map((path) => `export * from './${path}'`).join('\n'), resolveDir: project },
    outfile: join(folder, 'code.mjs'),
    packages: 'external',
    plugins: [{ name: 'edits', setup }],
    logLevel: 'silent',
  })
  await symlink(join(project, 'node_modules'), join(folder, 'node_modules'), 'junction')
}

/** Returns the exports of the modules that `plant` has compiled. */
export function loadPlanted<Exports> (folder: string): Promise<Exports> {
  return import(pathToFileURL(join(folder, 'code.mjs')).href)
}

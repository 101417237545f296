import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { project } from '../../support/project.ts'

export interface Edit {
  /** Path relative to the project's root. */
  file: string
  /** The text to replace. It must occur in the file exactly once. */
  find: string
  replace: string
}

/** A known bug, as text replacements in the source. The simulator must detect it. */
export interface Mutant {
  name: string
  /** Number in the list of known mistakes in docs/internals/raft.md. */
  mistake: number
  edits: readonly Edit[]
  /** A seed that detects this mutant. Tests run this seed first. */
  seed: number
  /** The invariant that must detect this mutant. By default, any invariant may. */
  invariant?: string
}

/** Paths to copy. Symbolic links are not enough, because a linked module would import the original files. */
const copied = [
  'model', 'storage', 'plugins/raft/core', 'plugins/raft/runtime/driver.ts', 'plugins/raft/runtime/expiry-clock.ts', 'plugins/expiry',
  'plugins/proposals', 'plugins/proposals/rollouts',
]

/**
 * Copies the code under test to the directory and applies the mutant to the copy.
 *
 * @throws Error when the text to replace does not occur exactly once
 */
export async function plant ({ name, edits }: Pick<Mutant, 'name' | 'edits'>, folder: string): Promise<void> {
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }\n')
  for (const path of copied) await cp(join(project, path), join(folder, path), { recursive: true })
  await symlink(join(project, 'node_modules'), join(folder, 'node_modules'), 'junction')
  for (const { file, find, replace } of edits) {
    const path = join(folder, file)
    const parts = (await readFile(path, 'utf8')).split(find)
    if (parts.length !== 2) {
      throw new Error(`mutant "${name}": expected its text once in ${file}, found it ${parts.length - 1} times`)
    }
    await writeFile(path, parts.join(replace))
  }
}

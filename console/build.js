/*
 * Bundles the console, and builds the pages of the documentation. The names of the bundles contain a hash of their
 * content, so browsers can cache them forever.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { buildDocumentation } from './manual/documentation.js'

const source = fileURLToPath(new URL('.', import.meta.url))

/** @param {string} directory for the output */
export async function buildConsole (directory) {
  // Otherwise, the bundles of earlier builds would remain.
  rmSync(directory, { recursive: true, force: true })
  const { metafile } = await build({
    entryPoints: ['main.tsx', 'styles.css', 'icon.svg', 'manual/documentation-search.ts'].map((name) => join(source, name)),
    outdir: directory,
    entryNames: '[name]-[hash]',
    loader: { '.svg': 'copy' },
    bundle: true,
    // The parsers of file formats and some pages are loaded only when they are used.
    splitting: true,
    minify: true,
    format: 'esm',
    target: 'es2023',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    legalComments: 'none',
    metafile: true,
  })
  let page = readFileSync(join(source, 'index.html'), 'utf8')
  /** The names in `index.html`, and the names with a hash. */
  const names = new Map(Object.keys(metafile.outputs).map((path) => (
    [basename(path).replace(/-\w+(?=\.\w+$)/, ''), basename(path)])))
  for (const [name, hashed] of names) page = page.replace(name, `console/${hashed}`)
  writeFileSync(join(directory, 'index.html'), page)
  buildDocumentation(join(directory, 'docs'), names)
}

/*
 * Bundles the sources, because Node.js needs longer to load their modules one by one than to start the node. The
 * dependencies stay ordinary packages. See docs/decisions/0212-the-build-bundles-the-sources.md.
 *
 * Usage: node tools/build-program.js FOLDER
 */
import { readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { SourceMap } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { build } from 'esbuild'
import { editedSource } from './edited-source.js'
import { licensesOf } from './licenses.js'

const [, , outdir] = process.argv
const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8'))
const { files: exported } = JSON.parse(readFileSync('tsconfig.build.json', 'utf8'))

const options = {
  outdir,
  outbase: '.',
  bundle: true,
  external: Object.keys(dependencies),
  format: 'esm',
  platform: 'node',
  target: 'node20',
  preserveSymlinks: true,
  metafile: true,
  logLevel: 'warning',
}

const { metafile } = await build({
  ...options,
  entryPoints: ['app/main.ts', 'plugins/features/schemas/worker.ts', ...exported],
  // Each `import()` gets its own files, and all entry points share one copy of each class.
  splitting: true,
  // lib/built-file.ts needs exactly one folder.
  chunkNames: 'chunks/[name]-[hash]',
  sourcemap: 'linked',
  sourcesContent: false,
  plugins: [followRequires, omitKubernetesClient, importUsedPartsOfHttp].map((setup) => ({ name: setup.name, setup })),
})
await build({ ...options, entryPoints: ['app/bin.ts'] })

writeFileSync(join(outdir, 'third-party-licenses.txt'), licensesOf(Object.keys(metafile.inputs)))
const bundles = Object.keys(metafile.outputs).filter((path) => path.endsWith('.js'))
writeFileSync(join(outdir, 'source-lines.json'), JSON.stringify(sourceLinesOf(bundles)))

/**
 * Commands load some packages with `require`, on first use. esbuild only follows a `require` that is not declared.
 *
 * @param {import('esbuild').PluginBuild} plugin
 */
function followRequires ({ onLoad }) {
  onLoad({ filter: /[/\\](moment|line-differences)\.ts$/ }, ({ path }) => ({
    loader: 'ts',
    contents: editedSource(path, { 'const require = createRequire(import.meta.url)': '' }),
  }))
}

/**
 * tools/build-kubernetes-client.js writes this file.
 *
 * @param {import('esbuild').PluginBuild} plugin
 */
function omitKubernetesClient ({ onResolve }) {
  onResolve({ filter: /\/kubernetes-client\.ts$/ }, () => ({ path: '../lib/kubernetes-client.js', external: true }))
}

/**
 * An import of `node:http` reads all its exports. Since Node.js 22, one of them loads the whole client of `fetch`.
 *
 * @param {import('esbuild').PluginBuild} plugin
 */
function importUsedPartsOfHttp ({ onResolve, onLoad }) {
  onResolve({ filter: /^node:http$/ }, () => ({ path: 'http', namespace: 'builtin' }))
  onLoad({ filter: /./, namespace: 'builtin' }, () => ({
    contents: [
      "const http = process.getBuiltinModule('http')",
      'export default http',
      ...Object.keys(http).map((name) => `export const ${name} = /* @__PURE__ */ Reflect.get(http, '${name}')`),
    ].join('\n'),
  }))
}

/**
 * @param {string[]} paths
 * @returns {import('../lib/source-lines.ts').SourceLines}
 */
function sourceLinesOf (paths) {
  const table = { sources: [], bundles: {} }
  for (const path of paths) {
    const payload = JSON.parse(readFileSync(`${path}.map`, 'utf8'))
    const map = new SourceMap(payload)
    const indexes = new Map(payload.sources.map((source, at) => [source, table.sources.length + at]))
    table.sources.push(...payload.sources.map((source) => pathFrom('.', join(dirname(path), source))))
    const entries = readFileSync(path, 'utf8').split('\n').map((text, line) => map.findEntry(line, startOfStatement(text)))
    table.bundles[pathFrom(outdir, path)] = {
      sourceIndexes: entries.map(({ originalSource }) => indexes.get(originalSource) ?? -1),
      lines: entries.map(({ originalLine = -1 }) => originalLine + 1),
    }
  }
  return table
}

/** @type {(line: string) => number} */
function startOfStatement (line) {
  return /^\s*(?:\} )?(?:else )?/.exec(line)[0].length
}

/** @type {(folder: string, path: string) => string} */
function pathFrom (folder, path) {
  return relative(folder, path).replaceAll('\\', '/')
}

/* Bundles the test files, because loading hundreds of TypeScript modules takes longer than most tests. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

export const project = fileURLToPath(new URL('../..', import.meta.url))
const outputs = join(project, '.cache/tests')
/** Several runs can use the same project at the same time. */
export const output = join(outputs, String(process.pid))

export const testsBundle = join(output, 'bundle.js')
/** Tap has a bundle of its own, because it recognizes its stack frames by this folder. */
export const tapBundle = join(output, 'node_modules/@tapjs/bundle/index.js')

/** The bundle contains these common packages and their dependencies. Node.js loads all other packages. */
const bundledPackages =
  /^(typebox|fastify|@fastify\/(?!swagger-ui)|ajv|env-schema|prom-client|yaml|pino$|commander|jose|asn1js|fast-check)/

/** This module finds the worker for schemas. It gets a bundle instead of the sources. */
const fileFinder = 'lib/built-file.ts'

/**
 * Packs all test files into one script, so that they can share its bytecode. A process runs only the modules that its
 * test file imports. Returns the imports of each module.
 */
export async function bundle (files, isMeasured) {
  // Removes what interrupted runs have left.
  for (const name of existsSync(outputs) ? readdirSync(outputs) : []) {
    if (!isRunning(Number(name))) rmSync(join(outputs, name), { recursive: true, force: true })
  }
  const sourcePaths = { name: 'source paths', setup: ({ onLoad }) => { onLoad({ filter: /\.[jt]s$/ }, keepPaths) } }
  await buildScript({
    entryPoints: ['tap'],
    outfile: tapBundle,
    format: 'cjs',
    alias: { 'async-hook-domain': './test/runner/tap-domain.js' },
    plugins: [sourcePaths],
  })
  // With tree shaking, the coverage report would count removed functions as executed.
  const sourceMaps = { sourcemap: 'linked', sourcesContent: isMeasured, treeShaking: !isMeasured }
  const loaders = files.map((file) => `${JSON.stringify(file)}: () => import(${JSON.stringify(`./${file}`)})`)
  const { inputs } = await buildScript({
    stdin: { contents: `globalThis.testFiles = { ${loaders.join(',\n')} }`, resolveDir: project },
    outfile: testsBundle,
    // Only this format allows `await` at the top level of a test file. The result has no `import` and no `export`.
    format: 'esm',
    supported: { 'import-meta': false },
    ...sourceMaps,
    plugins: [{ name: 'packages', setup: requirePackages }, sourcePaths],
  }).catch(() => {
    process.stdout.write('0 passed, 1 failed\n')
    process.exit(1)
  })
  if ('plugins/features/schemas/lane.ts' in inputs) {
    await buildScript({
      entryPoints: ['plugins/features/schemas/worker.ts'], outfile: join(output, 'plugins/features/schemas/worker.js'), format: 'cjs', ...sourceMaps,
    })
  }
  writeFileSync(join(output, 'package.json'), '{ "type": "commonjs" }')
  return inputs
}

/** Creates a file for `loadScript`, and returns the metafile of esbuild. */
async function buildScript (options) {
  const { metafile } = await build({
    absWorkingDir: project,
    bundle: true,
    platform: 'node',
    target: 'node20',
    banner: { js: "'use strict';" },
    metafile: true,
    logLevel: 'warning',
    ...options,
  })
  // ASCII needs no decoding and half of the memory.
  const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  writeFileSync(options.outfile, readFileSync(options.outfile, 'utf8').replace(/[\u0080-\uffff]/g, escape))
  return metafile
}

function isRunning (id) {
  try {
    return process.kill(id, 0)
  } catch (error) {
    return error.code === 'EPERM'
  }
}

/** Loads each package outside the bundle with `require`, which runs only if a test file needs the package. */
function requirePackages ({ onResolve, onLoad }) {
  onResolve({ filter: /^[^./]/ }, ({ path, importer, kind, namespace }) => {
    if (namespace === 'imported') return { path, namespace: 'required' }
    if (namespace === 'required') return { external: true }
    const isDependency = importer.includes('/node_modules/') && !isBuiltin(path)
    if (isDependency || bundledPackages.test(path) || kind === 'require-call') return undefined
    return { path, namespace: 'imported' }
  })
  // Without this module in between, each importer would copy all exports of the package.
  onLoad({ filter: /./, namespace: 'imported' }, ({ path }) => ({
    contents: `export * from '${path}'; export { default } from '${path}'`,
  }))
  onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
    contents: `module.exports = ${path === 'tap' ? 'globalThis.tapExports' : `require('${path}')`}`,
  }))
}

/** Tests find other files relative to their own source file. */
function keepPaths ({ path }) {
  const source = readFileSync(path, 'utf8')
  const url = pathToFileURL(path === join(project, fileFinder) ? join(output, 'lib/built-file.js') : path)
  const constants = `const sourceUrl = ${JSON.stringify(url)}, sourceFolder = ${JSON.stringify(dirname(path))}; `
  // Does not replace `'import.meta.url'` in quotation marks, which `test/support/build.ts` passes to esbuild.
  const contents = source
    .replace(/(?<!['"])import\.meta\.(url|dirname)/g, (_, name) => name === 'url' ? 'sourceUrl' : 'sourceFolder')
    // esbuild cannot bundle a module whose name is computed.
    .replace(/(?<=await |return )import\((?=\w)/g, 'importModule(')
  return { loader: 'default', contents: contents === source ? source : constants + contents }
}

/** Returns the modules that a file loads, directly or not. `modules` is the result of `bundle`. */
export function importsOf (file, modules) {
  const imported = new Set([file])
  for (const module of imported) {
    if (module.includes('node_modules/')) continue
    for (const { path } of modules[module]?.imports ?? []) imported.add(path)
  }
  return imported
}

/* Bundles the test files, because loading hundreds of TypeScript modules takes longer than most tests. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

export const project = fileURLToPath(new URL('../..', import.meta.url))
const outputs = join(project, '.cache/tests')
/** Several runs can use the same project at the same time. */
export const output = join(outputs, String(process.pid))

/** Tap has a bundle of its own, because it recognizes its stack frames by this folder. */
export const tapBundle = join(output, 'node_modules/@tapjs/bundle/index.mjs')

/**
 * Almost every test file loads these packages, which have hundreds of modules. The bundles contain them and their
 * dependencies. Node.js loads all other packages.
 */
const bundledPackages = /^(typebox|fastify|@fastify\/(?!swagger-ui)|ajv|env-schema|prom-client|yaml)/

/** Bundles each test file, and returns the imports of each module. Shared modules are compiled only once. */
export async function bundle (entryPoints, isMeasured) {
  // Removes what interrupted runs have left.
  for (const name of existsSync(outputs) ? readdirSync(outputs) : []) {
    if (!isRunning(Number(name))) rmSync(join(outputs, name), { recursive: true, force: true })
  }
  const options = {
    absWorkingDir: project,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // CommonJS packages need `require` for the modules of Node.js.
    banner: { js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);" },
    logLevel: 'warning',
  }
  const sourcePaths = { name: 'source paths', setup: ({ onLoad }) => { onLoad({ filter: /\.[jt]s$/ }, keepPaths) } }
  const packages = { name: 'packages', setup: ({ onResolve }) => { onResolve({ filter: /^[^./]/ }, leaveOutPackage) } }
  const alias = { 'async-hook-domain': './test/runner/tap-domain.js' }
  await build({ ...options, entryPoints: ['tap'], outfile: tapBundle, alias, plugins: [sourcePaths] })
  const { metafile } = await build({
    ...options,
    entryPoints,
    outdir: output,
    outbase: project,
    splitting: true,
    sourcemap: 'linked',
    sourcesContent: isMeasured,
    // The coverage report would count removed functions as executed.
    treeShaking: !isMeasured,
    metafile: true,
    plugins: [packages, sourcePaths],
  }).catch(() => {
    process.stdout.write('0 passed, 1 failed\n')
    process.exit(1)
  })
  return metafile.inputs
}

function isRunning (id) {
  try {
    return process.kill(id, 0)
  } catch (error) {
    return error.code === 'EPERM'
  }
}

function leaveOutPackage ({ path, importer, kind }) {
  if (path === 'tap') return { path: pathToFileURL(tapBundle).href, external: true }
  // Pino starts threads from its own files.
  const isDependency = importer.includes('/node_modules/') && path !== 'pino'
  return kind === 'entry-point' || isDependency || bundledPackages.test(path) ? undefined : { external: true }
}

/** Tests find other files relative to their own source file. */
function keepPaths ({ path }) {
  const source = readFileSync(path, 'utf8')
  const constants = `const sourceUrl = ${JSON.stringify(pathToFileURL(path))}, sourceFolder = ${JSON.stringify(dirname(path))}; `
  // Does not replace `'import.meta.url'` in quotation marks, which `test/support/build.ts` passes to esbuild.
  const contents = source.replace(/(?<!['"])import\.meta\.(url|dirname)/g, (_, name) => name === 'url' ? 'sourceUrl' : 'sourceFolder')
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

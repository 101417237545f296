/*
 * Runs test files in parallel and prints one line for each file. Prints failures immediately, and all of them again at
 * the end, because some CI systems keep only the end of the output. With `--help`, prints the options.
 *
 * Bundles each test file with its modules, because loading hundreds of TypeScript modules takes longer than most tests.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { delimiter, dirname, join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { build } from 'esbuild'
import { isSlow, namedFiles } from './runner/suites.js'
import { withSourceLocations } from './runner/source-locations.js'

const project = fileURLToPath(new URL('..', import.meta.url))
const outputs = join(project, '.cache/tests')
/** Several runs can use the same project at the same time. */
const output = join(outputs, String(process.pid))

/** Tap has a bundle of its own, because it recognizes its stack frames by this folder. */
const tapBundle = join(output, 'node_modules/@tapjs/bundle/index.mjs')

/** A test file that runs longer fails. */
const fileSeconds = 900

/** `freePort` has this many ranges of ports. */
const jobsMax = 8

/**
 * Almost every test file loads these packages, which have hundreds of modules. The bundles contain them and their
 * dependencies. Node.js loads all other packages.
 */
const bundledPackages = /^(typebox|fastify|@fastify\/(?!swagger-ui)|ajv|env-schema|prom-client|yaml)/

// With this variable, each Node.js process needs 0.1 seconds more to start. Only npm needs it: see `support/npm.ts`.
const { NODE_EXTRA_CA_CERTS, ...environment } = process.env
environment.TEST_EXTRA_CA_CERTS = NODE_EXTRA_CA_CERTS

// Node.js 20 spends a tenth of the CPU time on optimizing functions that a test then hardly calls again, and as much on
// keeping the heap of a short process small.
const v8Options = process.versions.node.startsWith('20.')
  ? ['--ticks-before-optimization=100', '--initial-old-space-size=256', '--no-memory-reducer']
  : []
environment.TEST_V8_OPTIONS = v8Options.join(' ')
// No Java program in a test runs long enough to gain from the optimizing compiler.
environment.JAVA_TOOL_OPTIONS = `${process.env.JAVA_TOOL_OPTIONS ?? ''} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC`

/** The only other programs that the tests of `--quick` can start. Every POSIX system has them. */
const posixPrograms = ['sh', 'cat', 'cp', 'cut', 'env', 'grep', 'mkfifo', 'ps', 'rm', 'sleep', 'touch', 'true']

const usage = `Usage: node test/run.js [options] [file or folder ...]

Runs all tests, or the tests in the given files and folders.

Options:
  --quick          run only the tests of "npm test", without other programs in PATH; a skipped test fails
  --slow           run only the other tests, which test/runner/suites.js lists
  --unit           run only tests that start no node and no other program, without simulations and property tests
  --coverage       measure which lines the tests execute, and write a report to .cache/coverage
  --grep PATTERN   run only top-level tests whose names match this regular expression
  --jobs N         number of files that run at the same time, at most ${jobsMax} (default: CPU cores + 2)
  --help           print this text
`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    quick: { type: 'boolean' },
    slow: { type: 'boolean' },
    unit: { type: 'boolean' },
    coverage: { type: 'boolean' },
    grep: { type: 'string' },
    jobs: { type: 'string' },
    help: { type: 'boolean' },
  },
})
if (values.help) {
  process.stdout.write(usage)
  process.exit()
}
// Tests also wait for disks and timeouts, so the CPU cores have time for two more files.
const jobs = Math.min(Number(values.jobs ?? availableParallelism() + 2), jobsMax)
if (!(jobs >= 1)) fail('--jobs must be a positive number.')

const missing = namedFiles.find((file) => !existsSync(join(project, file)))
if (missing !== undefined) fail(`test/runner/suites.js names ${missing}, which does not exist. Remove or correct the name.`)

const candidates = findTests(positionals.map((path) => relative(project, path)))
  .filter((file) => isSlow(file) ? !values.quick : !values.slow)
if (candidates.length === 0) fail(`There are no tests in ${positionals.join(', ')}. The names of test files end with .test.ts.`)
const modules = await bundle(candidates)
const files = values.unit ? candidates.filter(isUnitTest) : candidates
if (files.length === 0) fail(`There are no unit tests in ${positionals.join(', ')}. Run the command without --unit.`)

if (values.quick) environment.PATH = linkPrograms()

/** Process ids of the running test files. */
const running = new Set()
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    for (const id of running) endGroup(id)
    process.exit(1)
  })
}

const failures = []
const totals = { pass: 0, fail: 0, skip: 0 }
const skipReasons = new Set()
// At the end of the run, these long tests would leave the other jobs without work.
const startsEarly = (file) => file.startsWith('test/upgrade/')
const waiting = [...files.filter(startsEarly), ...files.filter((file) => !startsEarly(file))].entries()
await Promise.all(Array.from({ length: jobs }, async (_, job) => {
  for (const [at, file] of waiting) {
    const { isOk, counts, seconds, report, reasons } = await run(file, job)
    for (const kind of Object.keys(totals)) totals[kind] += counts[kind]
    for (const reason of reasons) skipReasons.add(reason)
    process.stdout.write(`${isOk ? 'ok' : 'FAILED'} ${at + 1}/${files.length} ${file} (${counts.pass} passed, ${seconds} s)\n`)
    if (isOk) continue
    failures.push(`${file}:\n${report}`)
    process.stdout.write(report)
  }
}))
if (failures.length > 0) process.stdout.write(`\nFailures:\n\n${failures.join('\n')}\n`)
if (skipReasons.size > 0 && values.grep === undefined) {
  process.stdout.write(`${totals.skip} skipped:\n`)
  for (const reason of skipReasons) process.stdout.write(`- ${reason}\n`)
}
if (values.coverage) await reportCoverage()
rmSync(output, { recursive: true })
process.stdout.write(`${totals.pass} passed, ${totals.fail} failed\n`)
process.exitCode = totals.fail > 0 ? 1 : 0

/** Returns the test files in the given files and folders, relative to the project. */
function findTests (paths) {
  const found = ['clients', 'test'].flatMap((folder) => readdirSync(join(project, folder), { recursive: true })
    .map((name) => join(folder, name)))
    .filter((name) => name.endsWith('.test.ts') && !name.includes('node_modules'))
  const isWanted = (name) => paths.some((path) => path === '' || name === path || name.startsWith(`${path}/`))
  // Files with other names, such as `test/deploy/image.ts`, run only if the command names them.
  const named = paths.filter((path) => path.endsWith('.ts') && !found.includes(path))
  return paths.length === 0 ? found.sort() : [...found.filter(isWanted).sort(), ...named]
}

/** Returns a folder that contains only Node.js and `posixPrograms`. */
function linkPrograms () {
  const folder = join(output, 'bin')
  mkdirSync(folder)
  symlinkSync(process.execPath, join(folder, 'node'))
  for (const name of posixPrograms) {
    const path = process.env.PATH.split(delimiter).map((each) => join(each, name)).find(existsSync)
    if (path !== undefined) symlinkSync(path, join(folder, name))
  }
  return folder
}

function isUnitTest (file) {
  if (file.startsWith('test/simulation/') || file.endsWith('.property.test.ts')) return false
  const imported = new Set([file])
  for (const module of imported) {
    if (module.includes('node_modules/')) continue
    for (const { path } of modules[module]?.imports ?? []) imported.add(path)
  }
  return !imported.has('app/server.ts') && !imported.has('node:child_process')
}

/** Bundles each test file, and returns the imports of each module. Shared modules are compiled only once. */
async function bundle (entryPoints) {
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
    sourcesContent: values.coverage === true,
    // The coverage report would count removed functions as executed.
    treeShaking: !values.coverage,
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

/** Runs a test file and parses its output, which has the format TAP 14. */
async function run (file, job) {
  const start = performance.now()
  const env = { ...environment, TAP_TIMEOUT: String(fileSeconds), TEST_JOB: String(job) }
  if (values.grep !== undefined) env.TAP_GREP = values.grep
  // The processes that a test starts inherit this variable.
  if (values.coverage) env.NODE_V8_COVERAGE = join(output, 'coverage')
  const child = spawn(process.execPath, [...v8Options, join(output, file.replace(/\.ts$/, '.js'))], {
    cwd: project,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    // The processes that a test file starts belong to the same process group.
    detached: true,
    timeout: (fileSeconds + 60) * 1000,
    killSignal: 'SIGKILL',
  })
  running.add(child.pid)
  child.once('exit', () => endGroup(child.pid))
  const [results, errors, [code, signal]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  const counts = countsOf(results)
  const hasForbiddenSkip = values.quick && values.grep === undefined && counts.skip > 0
  const isOk = code === 0 && counts.fail === 0 && counts.total > 0 && !hasForbiddenSkip
  // A process that crashed may not have reported its failure.
  if (!isOk && counts.fail === 0) counts.fail = 1
  const lines = results.split('\n').filter((line) => !/^ *(ok \d|1\.\.|TAP version)/.test(line) && line.trim() !== '')
  if (hasForbiddenSkip) lines.push('`npm test` must skip nothing. Add this file to test/runner/suites.js.')
  const report = isOk ? '' : withSourceLocations([...lines, errors, `exit status: ${signal ?? code}`].join('\n'), project)
  const reasons = [...results.matchAll(/^ *ok .* # SKIP (.+?)(?: # time=.*)?$/gm)].map(([, reason]) => reason)
  return { isOk, counts, seconds: Math.round((performance.now() - start) / 1000), report: `${report}\n`, reasons }
}

/** Reads the last line with totals: "# { total: 12, pass: 10, fail: 1, skip: 1 }" */
function countsOf (results) {
  const line = results.match(/^# \{ total: .*\}$/gm)?.at(-1) ?? ''
  const count = (kind) => Number(new RegExp(`${kind}: (\\d+)`).exec(line)?.[1] ?? 0)
  return { total: count('total'), pass: count('pass'), fail: count('fail'), skip: count('skip') }
}

/** Maps the coverage of the bundles to the source files of the product. */
async function reportCoverage () {
  const { Report } = await import('c8')
  const report = new Report({
    tempDirectory: join(output, 'coverage'),
    include: ['.cache/tests/**', '.cache/built/**'],
    exclude: [],
    omitRelative: true,
    mergeAsync: true,
    reporter: ['text-summary', 'html'],
    reportsDirectory: join(project, '.cache/coverage'),
  })
  // With its own filter for source files, `excludeAfterRemap`, c8 reports every line of a bundle as executed.
  const files = await report.getCoverageMapFromAllCoverageFiles()
  files.filter((path) => !/(^|\/)(test|bench|contract|node_modules)\//.test(relative(project, path)))
  await report.run()
  process.stdout.write('Coverage of each file: .cache/coverage/index.html\n')
}

/** Ends the processes that a test file has left. Otherwise, they could keep its output open forever. */
function endGroup (id) {
  running.delete(id)
  try {
    process.kill(-id, 'SIGKILL')
  } catch {
    // The group has ended.
  }
}

function fail (message) {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}

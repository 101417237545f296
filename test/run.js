/* Runs test files in parallel and prints one line for each file. With `--help`, prints the options. */
import { randomInt } from 'node:crypto'
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { bundle, importsOf, output, project } from './runner/bundle.js'
import { costOf, measureUnit } from './runner/cost.js'
import { reportCoverage } from './runner/coverage.js'
import { inStartOrder, recordDurations, shardsOf } from './runner/durations.js'
import { excerptOf, failureLines, timingTables } from './runner/report.js'
import { Results } from './runner/results.js'
import { runFile } from './runner/run-file.js'
import { namedFiles, runsAlone, suiteOf, suites } from './runner/suites.js'

/** `freePort` has this many ranges of ports. */
const jobsMax = 8
const seedLimit = 2 ** 31

const usage = `Usage: node test/run.js [options] [file or folder ...]

Runs all tests, or the tests in the given files and folders. Keeps logs and timings in .cache/test-results.
The last line counts assertions. The line above it counts files and tests.

Suites, which test/runner/suites.js defines (default: all):
  --quick          the tests of "npm test"; they find no other programs, and a skipped test fails
  --slow           faults, simulation, the client contract and the upgrade from the last release
  --ecosystem      other people's programs, terminals, the console, the manual, packages, older releases and Kubernetes

Options:
  --failed         run only the files whose last run has failed
  --unit           run only tests that start no node and no other program, without simulations and property tests
  --explore        run only the tests with random inputs, with a new seed
  --seed N         use this seed instead of the fixed one
  --grep PATTERN   run only top-level tests whose names match this regular expression
  --shard I/N      divide the files into N parts of similar duration, and run part I, from 1 to N
  --jobs N         number of files that run at the same time, at most ${jobsMax} (default: CPU cores + 2)
  --list           run nothing, and print the selected files
  --coverage       measure which lines the tests execute, and write a report to .cache/coverage
  --timings        run nothing, and print where the time of the last runs went, and their cost
  --record         run nothing, and save the durations of the last runs for --shard
  --help           print this text`

const { values, positionals } = readArguments()
if (values.help) end(usage)
// Tests also wait for disks and timeouts, so the CPU cores have time for two more files.
const jobs = Math.min(Number(values.jobs ?? availableParallelism() + 2), jobsMax)
if (!(jobs >= 1)) fail('--jobs must be a positive number.')
if (values.explore && values.failed) fail('--explore takes a new seed. To repeat its failures, use --seed N --failed.')
const seed = values.seed ?? (values.explore ? String(randomInt(seedLimit)) : process.env.TEST_SEED)
if (seed !== undefined && !(/^\d+$/.test(seed) && seed < seedLimit)) fail(`The seed must be an integer from 0 to ${seedLimit - 1}.`)
if (['list', 'timings', 'record'].filter((name) => values[name]).length > 1) fail('Use only one of --list, --timings and --record.')
const shard = readShard()

const paths = positionals.map((path) => relative(project, path))
const results = new Results(seed)
// `.ci/run` reads the last line.
if (values.timings) end(`${timingTables(earlierResults())}\n\nCost: ${costOf(earlierResults())}`)
if (values.record) {
  const passed = earlierResults().filter(({ isOk, counts }) => isOk && counts.skip === 0)
  recordDurations(passed)
  end(`Recorded ${counted(passed.length, 'file')} in test/runner/durations.json.`)
}

const selected = values.failed ? earlierResults().filter(({ isOk }) => !isOk).map(({ file }) => file) : findTests()
if (values.failed && selected.length === 0) end('No recorded run has failed with this seed and this version of Node.js.')
if (shard.count > Math.max(selected.length, 1)) fail(`Cannot divide ${counted(selected.length, 'file')} into ${shard.count} shards. Use fewer shards.`)
const candidates = shardsOf(selected, shard.count)[shard.number - 1]
const needsImports = values.unit || values.explore
const modules = values.list && !needsImports ? {} : await bundle(candidates, values.coverage === true)
const files = candidates.filter((file) => (!values.unit || isUnitTest(file)) && (!values.explore || isRandom(file)))
if (files.length === 0) fail('No test file matches these options. Name other files, or remove an option.')
if (values.list) end(files.join('\n'))
if (seed !== undefined) console.log(`Seed: ${seed}`)

const finished = []
await runAll(files.filter(runsAlone), 0)
const waiting = inStartOrder(files.filter((file) => !runsAlone(file))).values()
await Promise.all(Array.from({ length: jobs }, (_, job) => runAll(waiting, job)))
if (values.coverage) await reportCoverage()
rmSync(output, { recursive: true })
if (values.grep !== undefined && finished.every(({ isOk, counts }) => isOk && counts.pass === 0)) fail('No test has run. Check --grep.')
printSummary()
process.exitCode = finished.every(({ isOk }) => isOk) ? 0 : 1

async function runAll (list, job) {
  for (const file of list) {
    const result = await runFile(file, job, { ...values, seed })
    const { isOk, counts, seconds } = result
    finished.push(result)
    // Success of a part of the file must not replace an earlier failure.
    if (!isOk || values.grep === undefined) results.save({ ...result, unitSeconds: measureUnit() })
    console.log(`${isOk ? 'ok' : 'FAILED'} ${finished.length}/${files.length} ${file} (${counts.pass} passed, ${Math.round(seconds)} s)`)
    if (!isOk) console.log(failureLines(result).join('\n'))
  }
}

function readArguments () {
  const options = {}
  const switches = [...suites, 'failed', 'unit', 'explore', 'list', 'coverage', 'timings', 'record', 'help']
  for (const name of switches) options[name] = { type: 'boolean' }
  for (const name of ['seed', 'grep', 'jobs', 'shard']) options[name] = { type: 'string' }
  try {
    return parseArgs({ allowPositionals: true, options })
  } catch (error) {
    fail(`${error.message}\n\n${usage}`)
  }
}

function readShard () {
  if (values.shard === undefined) return { number: 1, count: 1 }
  const other = ['failed', 'timings', 'record'].find((name) => values[name])
  if (other !== undefined) fail(`--${other} uses all results of this checkout. Remove --shard.`)
  const [, number, count] = /^([1-9]\d*)\/(\d+)$/.exec(values.shard)?.map(Number) ?? []
  if (!(number <= count)) fail('--shard must be I/N, such as 2/3, with I from 1 to N.')
  return { number, count }
}

/** Returns the selected test files, relative to the project. */
function findTests () {
  const missing = namedFiles.find((file) => !existsSync(join(project, file)))
  if (missing !== undefined) fail(`test/runner/suites.js names ${missing}, which does not exist. Remove or correct the name.`)
  const found = ['clients', 'test'].flatMap((folder) => readdirSync(join(project, folder), { recursive: true })
    .map((name) => join(folder, name)))
    // Files with other names, such as `test/app/git-install.ts`, run only if the command names them.
    .filter((name) => name.endsWith(paths.includes(name) ? '.ts' : '.test.ts') && !name.includes('node_modules'))
  const empty = paths.find((path) => !found.some((file) => isIn(file, path)))
  if (empty !== undefined) fail(`There are no tests in ${empty}. The names of test files end with .test.ts.`)
  return found.filter(isSelected).sort()
}

function earlierResults () {
  const earlier = results.read().filter(({ file }) => isSelected(file))
  if (earlier.length === 0) fail('There are no results with this seed and this version of Node.js. Run the tests first.')
  return earlier
}

function isSelected (file) {
  const isInSuite = values[suiteOf(file)] || !suites.some((suite) => values[suite])
  return isInSuite && (paths.length === 0 || paths.some((path) => isIn(file, path)))
}

function isIn (file, path) {
  return path === '' || file === path || file.startsWith(`${path}/`)
}

function isUnitTest (file) {
  if (file.startsWith('test/simulation/') || file.endsWith('.property.test.ts')) return false
  const imported = importsOf(file, modules)
  return !imported.has('app/server.ts') && !imported.has('node:child_process')
}

function isRandom (file) {
  return importsOf(file, modules).has('test/support/seed.ts')
}

/** `.ci/run` reads the skipped tests, the line "Failures:" and the last two lines. */
function printSummary () {
  const total = (kind) => finished.reduce((sum, { counts }) => sum + counts[kind], 0)
  const skipReasons = new Set(finished.flatMap((result) => result.skipReasons))
  if (skipReasons.size > 0 && values.grep === undefined) console.log([`${total('skip')} skipped:`, ...skipReasons].join('\n- '))
  const failures = finished.filter(({ isOk }) => !isOk)
  if (failures.length > 0) {
    const variables = ['CI', 'CONTRACT_UPGRADES'].filter((name) => process.env[name]).map((name) => `${name}=${process.env[name]} `)
    const command = `${variables.join('')}${process.argv0} test/run.js${seed === undefined ? '' : ` --seed ${seed}`}`
    console.log('\nFailures:')
    for (const failure of failures) console.log(`\n${failure.file}\n${excerptOf(failure)}\nLog: ${relative(project, results.logOf(failure))}`)
    console.log(['\nRepeat one file, or all that have failed:', ...failures.map(({ file }) => file), '--failed'].join(`\n  ${command} `))
  }
  console.log(`${counted(finished.length, 'file')}, ${counted(total('tests'), 'test')}. The next line counts assertions.`)
  console.log(`${total('pass')} passed, ${total('fail')} failed`)
}

function counted (count, noun) {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function end (message) {
  console.log(message)
  process.exit()
}

function fail (message) {
  console.error(message)
  process.exit(2)
}

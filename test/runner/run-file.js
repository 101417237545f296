import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { output, project, tapBundle, testsBundle } from './bundle.js'
import { environmentOf } from './environment.js'
import { tunedNode } from './tuned-node.js'
import { withSourceLocations } from './source-locations.js'
import { suiteOf } from './suites.js'

/** A test file that runs longer fails. */
const fileSeconds = 900

/** Writes the CPU time of a command and its children to descriptor 3. Node.js cannot measure that of a child. */
const timed = '"$@" 3>&-; status=$?; times >&3; exit $status'

/** Saving the bytecode of the bundles takes time, so only every tenth test file does it. */
const filesPerSave = 10
let started = 0

/** Process ids of the running test files. */
const running = new Set()
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    for (const id of running) endGroup(id)
    process.exit(1)
  })
}

/** Runs a bundled test file and parses its output, which has the format TAP 14. */
export async function runFile (file, job, { grep, seed, coverage }) {
  const start = performance.now()
  const suite = suiteOf(file)
  const env = { ...environmentOf(suite), TAP_TIMEOUT: fileSeconds, TAP_GREP: grep, TEST_JOB: job, TEST_SEED: seed }
  // The processes that a test starts inherit this variable.
  if (coverage) env.NODE_V8_COVERAGE = join(output, 'coverage')
  const mode = started++ % filesPerSave === 0 ? 'save' : 'load'
  const scripts = [join(project, 'test/runner/start.cjs'), tapBundle, testsBundle, mode, file]
  const child = spawn('sh', ['-c', timed, 'sh', tunedNode(), ...scripts], {
    cwd: project,
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    // The processes that a test file starts belong to the same process group.
    detached: true,
    timeout: (fileSeconds + 60) * 1000,
    killSignal: 'SIGKILL',
  })
  running.add(child.pid)
  child.once('exit', () => endGroup(child.pid))
  const [[code, signal], results, errors, times] = await Promise.all([once(child, 'close'), ...child.stdio.slice(1).map(text)])
  const counts = countsOf(results)
  const problems = problemsOf(results, counts)
  if (suite === 'quick' && grep === undefined && counts.skip > 0) {
    problems.push('`npm test` must skip nothing. Add this file to test/runner/suites.js.')
  }
  const isOk = code === 0 && counts.fail === 0 && problems.length === 0
  // A process that crashed may not have reported its failure.
  if (!isOk && counts.fail === 0) counts.fail = 1
  const log = results + errors + [...problems, `exit status: ${signal ?? code}\n`].join('\n')
  return {
    file,
    isOk,
    counts,
    seconds: Math.round((performance.now() - start) / 100) / 10,
    cpuSeconds: secondsOf(times),
    log: isOk ? log : withSourceLocations(log, project),
    skipReasons: [...results.matchAll(/^ *ok .* # SKIP (.+?)(?: # time=.*)?$/gm)].map(([, reason]) => reason),
  }
}

/** Describes the tests that tap accepts although they cannot fail. */
function problemsOf (results, counts) {
  const namesOf = (pattern) => [...results.matchAll(pattern)].map(([, name]) => name)
  const empty = namesOf(/^ +1\.\.0\n(?: *(?:#.*)?\n)* *ok \d+ - (.*?)(?: # time=.*)?$/gm)
  const unfinished = namesOf(/^ *(?:not )?ok \d+ - (.*) # TODO/gm)
  const ignored = namesOf(/^ *not ok \d+ - (.*) # SKIP/gm)
  return [
    ...empty.map((name) => `The test "${name}" has no assertion. Check its result with an assertion of its own t, such as t.equal.`),
    ...unfinished.map((name) => `The test "${name}" is a todo, so it cannot fail. Finish it, or delete it.`),
    ...ignored.map((name) => `The assertion "${name}" has failed. Remove its option skip.`),
    ...counts.total === 0 ? ['The file has reported no assertion.'] : [],
  ]
}

/** Adds up the output of `times`: "0m0.01s 0m0.00s 1m2.50s 0m3.10s" */
function secondsOf (times) {
  const parts = [...times.replaceAll(',', '.').matchAll(/(\d+)m([\d.]+)s/g)]
  return Math.round(parts.reduce((sum, [, minutes, seconds]) => sum + minutes * 60 + Number(seconds), 0) * 10) / 10
}

/** Reads the last line with totals: "# { total: 12, pass: 10, fail: 1, skip: 1 }" */
function countsOf (results) {
  const line = results.match(/^# \{ total: .*\}$/gm)?.at(-1) ?? ''
  const count = (kind) => Number(new RegExp(`${kind}: (\\d+)`).exec(line)?.[1] ?? 0)
  // Each test and subtest that has run has an indented plan.
  const tests = results.match(/^(?: {4})+1\.\.\d+$/gm)?.length ?? 0
  return { tests, total: count('total'), pass: count('pass'), fail: count('fail'), skip: count('skip') }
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

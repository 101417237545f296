import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test, type Test } from 'tap'
import { containing } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Creates a project with the real runner and these test files. */
function projectWith (t: Test, tests: Record<string, string>) {
  const cwd = tempDir(t)
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  for (const path of ['package.json', 'test/run.js', 'test/runner']) {
    cpSync(join(project, path), join(cwd, path), { recursive: true, filter: (name) => !name.endsWith('.ts') })
  }
  symlinkSync(join(project, 'node_modules'), join(cwd, 'node_modules'))
  mkdirSync(join(cwd, 'clients'))
  // Node.js itself, without the script of the outer run.
  symlinkSync(process.argv0, join(cwd, 'node'))
  const env = { PATH: `${cwd}:${process.env.PATH}` }
  write('test/runner/suites.js', `export const namedFiles = [], suites = ['quick'], suiteOf = () => 'quick'
    export const runsAlone = () => false`)
  write('test/support/seed.ts', 'export const seed = process.env.TEST_SEED')
  const writeTest = (name: string, code: string) => write(`test/${name}.test.ts`, `import t from 'tap'\n${code}`)
  for (const [name, code] of Object.entries(tests)) writeTest(name, code)
  const run = (command: string) => spawnSync('sh', ['-c', command], { cwd, env, encoding: 'utf8' })
  return { cwd, writeTest, run }
}

test('ends with each failure, repeats only those, and keeps their logs', async (t) => {
  const { cwd, writeTest, run } = projectWith(t, {
    good: 't.pass()',
    wrong: "t.test('a', async (t) => t.pass()); t.test('b', async (t) => t.equal(1, 2, 'the sum'))",
    killed: "t.pass(); process.kill(process.pid, 'SIGKILL')",
  })
  t.equal(run('node test/run.js --failed').status, 2, 'without results')
  const first = run('node test/run.js')
  t.equal(first.status, 1)
  const summary = first.stdout.split('\nFailures:\n')[1]!
  t.match(summary, 'not ok 1 - the sum')
  t.match(summary, 'exit status: 137')
  t.strictSame(summary.match(/(?<=^ {2}node test\/run.js ).*/gm)!.sort(), ['--failed', 'test/killed.test.ts', 'test/wrong.test.ts'])

  t.equal(run('node test/run.js --grep a test/wrong.test.ts').status, 0)
  t.equal(run('node test/run.js --grep c test/wrong.test.ts').status, 2, 'no test has this name')
  for (const name of ['wrong', 'killed']) writeTest(name, 't.pass()')
  t.match(run('node test/run.js --failed').stdout, /^(ok \d\/2 test\/(wrong|killed).*\n){2}2 files.*\n2 passed, 0 failed\n$/)
  t.match(run('node test/run.js --failed').stdout, /^No recorded run has failed/)
  t.match(readFileSync(join(cwd, /^Log: (.*wrong.*)/m.exec(summary)![1]!), 'utf8'), 'not ok 1 - the sum')
  t.match(run('node test/run.js --timings').stdout, /^ +\d+ +\d+ {2}test\/good.test.ts$/m)
})

test('prints a cost that grows with the CPU time of the tests, but not on a slower computer', async (t) => {
  const { cwd, run } = projectWith(t, { good: 't.pass()' })
  run('node test/run.js')
  const path = join(cwd, `.cache/test-results/node-${parseInt(process.versions.node)}/test/good.test.ts.json`)
  const result = JSON.parse(readFileSync(path, 'utf8'))
  t.ok(result.unitSeconds > 0)
  const costs = [[100, 0.002], [300, 0.006], [300, 0.002]].map(([cpuSeconds, unitSeconds]) => {
    writeFileSync(path, JSON.stringify({ ...result, cpuSeconds, unitSeconds }))
    return /\nCost: (\d+)\n$/.exec(run('node test/run.js --timings').stdout)?.[1]
  })
  t.strictSame(costs, ['50', '50', '150'])
})

test('explores only random tests, and prints a command with the seed', async (t) => {
  const { run } = projectWith(t, { fixed: 't.pass()', random: "import { seed } from './support/seed.ts'; t.fail('with ' + seed)" })
  const { stdout } = run('node test/run.js --explore')
  t.notMatch(stdout, 'fixed')
  const seed = /^Seed: (\d+)/.exec(stdout)![1]
  t.match(run(/^ {2}node .*random.test.ts$/m.exec(stdout)![0]).stdout, `not ok 1 - with ${seed}\n`)
})

test('refuses a misspelled path beside a valid one, and an invalid seed', async (t) => {
  const { run } = projectWith(t, { good: 't.pass()' })
  t.match(run('node test/run.js test/good.test.ts test/god').stderr, 'There are no tests in test/god.')
  t.match(run('node test/run.js --seed x').stderr, 'The seed must be an integer')
})

test('counts files, tests and assertions', async (t) => {
  const { run } = projectWith(t, {
    nested: "t.test('a', async (t) => { t.pass(); await t.test('b', async (t) => { t.pass(); t.pass() }) })",
    parallel: "t.jobs = 2; t.test('c', async (t) => t.pass()); t.test('d', async (t) => t.pass())",
  })
  t.match(run('node test/run.js').stdout, /\n2 files, 4 tests\. The next line counts assertions.\n5 passed, 0 failed\n$/)
})

test('balances shards by the recorded durations, and includes new files', async (t) => {
  const { cwd, run } = projectWith(t, { a: 't.pass()', b: 't.pass()', c: 't.pass()', new: 't.pass()' })
  const path = join(cwd, 'test/runner/durations.json')
  writeFileSync(path, JSON.stringify({ 'test/a.test.ts': 30, 'test/b.test.ts': 900, 'test/c.test.ts': 40, 'test/gone.test.ts': 5 }))
  const namesOf = (shard: string) => run(`node test/run.js --shard ${shard}`).stdout.match(/\w+(?=\.test\.ts)/g)!.sort()
  t.strictSame(['1/2', '2/2'].map(namesOf), [['b'], ['a', 'c', 'new']])
  t.match(run('node test/run.js --record').stdout, 'Recorded 4 files')
  t.strictSame(Object.keys(JSON.parse(readFileSync(path, 'utf8'))), ['a', 'b', 'c', 'new'].map((name) => `test/${name}.test.ts`))
  for (const shard of ['0/2', '3/2', '1', '1/2/3', '1/9999', '5/5', '1/2 --failed']) {
    t.equal(run(`node test/run.js --shard ${shard}`).status, 2, shard)
  }
})

const pause = 'await new Promise((resolve) => setTimeout(resolve, 50))'
const passing = "await t.test('first', async (t) => t.pass())"
/** Like a node, the timer keeps the process alive until the teardown. */
const withTeardown = `const timer = setInterval(() => {}, 1000); t.teardown(() => clearInterval(timer)); ${passing}; ${pause}`
const afterEnd = (code: string) => `t.teardown(() => { setTimeout(() => { ${code} }, 50) }); ${passing}`

/** Each file must fail. The second text is a part of its report. */
const badFiles: Record<string, [code: string, report: string]> = {
  'top-level-throw': [`${passing}; throw new Error('bad')`, 'not ok 2 - bad'],
  'throw-with-teardown': [`${withTeardown}; throw new Error('bad')`, 'not ok 2 - bad'],
  'throw-during-test': [`${withTeardown}; t.test('second', async (t) => { ${pause}; t.pass() }); throw new Error('bad')`, '- bad'],
  'late-test': [`${withTeardown}; t.test('late', async (t) => t.fail('bad'))`, 'not ok 1 - bad'],
  'late-root-assertion': [`${withTeardown}; t.fail('bad')`, 'not ok 2 - bad'],
  'endless-await': [`t.teardown(() => {}); ${passing}; await new Promise(() => {})`, 'has not run to its last line'],
  'endless-test': [`${passing}; t.test('second', (t) => { t.pass(); return new Promise(() => {}) })`, 'test unfinished'],
  'endless-teardown': [`t.teardown(() => new Promise(() => {})); ${passing}`, 'test unfinished'],
  'root-teardown': [`t.teardown(async () => { ${pause}; throw new Error('bad') }); ${passing}`, 'bad'],
  'test-teardown': [`t.test('a', async (t) => { t.teardown(async () => { ${pause}; throw new Error('bad') }); t.pass() })`, 'bad'],
  'top-level-exit': [`${passing}; process.exit(0)`, 'has not run to its last line'],
  'exit-in-test': [`t.test('a', async (t) => { t.pass(); ${pause}; process.exit(0) })`, 'test unfinished'],
  rejection: [`t.test('a', async (t) => { t.pass(); Promise.reject(new Error('bad')); ${pause} })`, 'not ok 2 - bad'],
  'rejection-after-end': [afterEnd("Promise.reject(new Error('bad'))"), 'Error: bad'],
  'throw-after-end': [afterEnd("throw new Error('bad')"), 'Error: bad'],
  'test-after-end': [afterEnd("t.test('late', async (t) => t.pass())"), 'subtest after parent test end'],
  'late-assertion': ["t.test('a', async (t) => { t.pass(); setTimeout(() => t.fail(), 50) })", 'assertion after Promise resolution'],
  'no-test': ['', 'The file has reported no assertion.'],
  'empty-test': [`${passing}; t.test('empty', async () => {})`, 'The test "empty" has no assertion.'],
  'empty-subtest': ["t.test('a', async (t) => { t.pass(); await t.test('empty', async () => {}) })", 'The test "empty" has no'],
  'empty-parallel-test': [`t.jobs = 2; ${passing}; t.test('empty', async (t) => t.comment('a'))`, 'The test "empty" has no'],
  todo: [`${passing}; t.test('later', { todo: true }, async (t) => t.fail())`, 'The test "later" is a todo'],
  'skipped-failure': ["t.pass(); t.fail('bad', { skip: true })", 'The assertion "bad" has failed.'],
}

test('fails each file that hides a failure or cannot fail, and says why', async (t) => {
  const { run } = projectWith(t, Object.fromEntries(Object.entries(badFiles).map(([name, [code]]) => [name, code])))
  const { status, stdout } = run('node test/run.js')
  t.equal(status, 1)
  const reports = stdout.split('\nFailures:\n')[0]!.split(/^(?=(?:ok|FAILED) \d+\/)/m)
  for (const [name, [, expected]] of Object.entries(badFiles)) {
    const report = reports.find((each) => each.includes(` test/${name}.test.ts (`))
    t.match(report, /^FAILED/, name)
    t.match(report, containing(expected), name)
  }
})

test('runs the teardown of a file after its last test, even after a pause at the top level', async (t) => {
  const { run } = projectWith(t, {
    late: `${withTeardown}; let isOpen = true; t.teardown(() => { isOpen = false }); ${pause}; t.test('b', async (t) => t.ok(isOpen))`,
  })
  t.match(run('node test/run.js').stdout, /\n2 passed, 0 failed\n$/)
})

import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { parse } from 'yaml'
import { commit } from '../raft/conformance/transcripts.ts'
import { matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

const versions = [20, 22, 24, 26]
const script = join(project, '.ci/run')
const recordedCost = Number(/^recorded_cost=(\d+)$/m.exec(readFileSync(script, 'utf8'))![1])

interface Conditions {
  /** The step that fails, although its last line reports no failure. */
  failing?: string
  cost?: number
  minutes?: number
  args?: string[]
}

/** Runs the real script. Each program that it starts only prints a result. */
function runWith (t: Test, { failing = 'nothing', cost = recordedCost, minutes = 0, args = [] }: Conditions) {
  const cwd = tempDir(t)
  for (const folder of ['bin', '.cache']) mkdirSync(join(cwd, folder))
  cpSync(script, join(cwd, '.ci/run'))
  const tools = ['TOOLS_PATH=bin', ...versions.map((version) => `NODE_${version}=node-${version}`)].join('\n')
  for (const name of ['tools', 'tools-ecosystem']) writeFileSync(join(cwd, `.cache/${name}.env`), tools)
  const step = `#!/bin/sh
    command="\${0##*/} $*"
    case $command in *--timings*) echo Cost: ${Math.round(cost / 2)}; exit; esac
    echo "+ $command"
    case $command in *--slow*) printf '1 skipped:\\n- requires a thing\\n2 files, 3 tests. The next line counts assertions.\\n'; esac
    echo '1 passed, 0 failed'
    case $command in *'${failing}'*) exit 3; esac`
  const programs = ['../.ci/install', 'npm', 'actionlint', 'shellcheck', 'node', ...versions.map((version) => `node-${version}`)]
  for (const name of programs) writeFileSync(join(cwd, 'bin', name), step, { mode: 0o755 })
  // Bash counts SECONDS on from the value in its environment.
  const env = { PATH: `${join(cwd, 'bin')}:${process.env.PATH}`, SECONDS: String(minutes * 60) }
  return spawnSync('bash', ['.ci/run', ...args], { cwd, env, encoding: 'utf8' })
}

test('fails if one step fails', async (t) => {
  matches(t, runWith(t, {}), { status: 0, stdout: /\n8 passed, 0 failed\n$/ })
  const steps = { install: 'install', lint: 'silent lint', build: 'build', budget: 'budget', workflows: 'actionlint', scripts: 'shellcheck', quick: 'npm test', slow: 'slow' }
  for (const [name, failing] of Object.entries(steps)) {
    matches(t, runWith(t, { failing }), { status: 1, stdout: new RegExp(`\nStep ${name} failed[^]* passed, 1 failed\n$`) }, name)
  }
})

test('shows the output of the linter, which runs beside other steps', async (t) => {
  const { stdout } = runWith(t, { failing: 'silent lint' })
  t.match(stdout, /\nStep lint failed\.\n\+ npm run --silent lint\n.*\nRepeat: npm run --silent lint\n/)
})

test('warns only if the tests cost more, or the run is near its limit', async (t) => {
  t.notMatch(runWith(t, { cost: Math.round(recordedCost * 1.1), minutes: 33 }).stdout, 'Warning')
  matches(t, runWith(t, { cost: recordedCost * 2 }), { status: 0, stdout: /Warning: the cost of the tests has grown/ })
  matches(t, runWith(t, { minutes: 36 }), { status: 0, stdout: /Warning: this run is near its limit/ })
})

test('ends with the skipped tests, and the numbers of files, tests and assertions', async (t) => {
  const { stdout } = runWith(t, {})
  t.match(stdout, /\nSkipped: requires a thing\n/)
  t.match(stdout, /\n2 files, 3 tests\. The next line counts assertions.\n8 passed, 0 failed\n$/)
})

test('refuses wrong arguments before it installs anything', async (t) => {
  for (const line of ['slow', '--shard', '--shard 0/2', '--shard 3/2', 'ecosystem 1/2']) {
    matches(t, runWith(t, { args: line.split(' ') }), { status: 2, stdout: '', stderr: /^Usage/ }, line)
  }
})

const job = parse(readFileSync(join(project, '.github/workflows/checks.yml'), 'utf8')).jobs.run

test('runs each test file and the linter once in the jobs of the workflow', async (t) => {
  const commands: string[] = job.strategy.matrix.command
  const calls = commands.map((command) => runWith(t, { args: command.split(' ').slice(1) }).stdout).join('')
  const linesOf = (program: string, args: string[]) => execFileSync(program, args, { cwd: project, encoding: 'utf8' }).trim().split('\n')
  const selections = [
    ...calls.match(/(?<=^\+ npm test --silent -- ).*/gm)!.map((options) => `--quick ${options}`),
    ...calls.match(/(?<=^\+ node-24 test\/run.js ).* --(slow|ecosystem)$/gm)!,
  ]
  const files = selections.flatMap((options) => linesOf(process.execPath, ['test/run.js', '--list', ...options.split(' ')]))
  const all = linesOf('find', ['clients', 'test', '-name', '*.test.ts', '!', '-path', '*/node_modules/*'])
  t.strictSame(files.sort(), all.sort())
  t.equal(calls.match(/^\+ npm run --silent lint$/gm)!.length, 1)
})

test('gives the workflow the transcripts of etcd', async (t) => {
  const { ref, path } = job.steps.find((step: any) => step.with?.repository === 'etcd-io/raft').with
  t.equal(ref, commit)
  t.equal(job.steps.find((step: any) => step.run?.includes('matrix.command')).env.RAFT_CONFORMANCE, path)
})

import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

const script = join(project, '.ci/run')
const recordedCost = Number(/^recorded_cost=(\d+)$/m.exec(readFileSync(script, 'utf8'))![1])

interface Conditions {
  /** The step that fails, although its last line reports no failure. */
  failing?: string
  cost?: number
  minutes?: number
}

/** Runs the real script. Each program that it starts only prints a result. */
function runWith (t: Test, { failing = 'nothing', cost = recordedCost, minutes = 0 }: Conditions) {
  const cwd = tempDir(t)
  for (const folder of ['bin', '.cache']) mkdirSync(join(cwd, folder))
  cpSync(script, join(cwd, '.ci/run'))
  writeFileSync(join(cwd, '.cache/tools.env'), 'TOOLS_PATH=bin')
  const step = `echo '1 passed, 0 failed'; case "\${0##*/} $*" in *'${failing}'*) exit 3; esac`
  const programs = { '.ci/install': step, 'bin/npm': step, 'bin/actionlint': step, 'bin/shellcheck': step, 'bin/node': `echo Cost: ${cost}` }
  for (const [path, code] of Object.entries(programs)) writeFileSync(join(cwd, path), `#!/bin/sh\n${code}\n`, { mode: 0o755 })
  // Bash counts SECONDS on from the value in its environment.
  const env = { PATH: `${join(cwd, 'bin')}:${process.env.PATH}`, SECONDS: String(minutes * 60) }
  return spawnSync('bash', ['.ci/run'], { cwd, env, encoding: 'utf8' })
}

test('fails if one step fails', async (t) => {
  matches(t, runWith(t, {}), { status: 0, stdout: /\n8 passed, 0 failed\n$/ })
  const steps = { install: 'install', lint: 'silent lint', build: 'build', budget: 'budget', workflows: 'actionlint', scripts: 'shellcheck', quick: 'npm test', slow: 'slow' }
  for (const [name, failing] of Object.entries(steps)) {
    matches(t, runWith(t, { failing }), { status: 1, stdout: new RegExp(`\nStep ${name} failed[^]* passed, 1 failed\n$`) }, name)
  }
})

test('warns only if the tests cost more, or the run is near its limit', async (t) => {
  t.notMatch(runWith(t, { cost: Math.round(recordedCost * 1.1), minutes: 38 }).stdout, 'Warning')
  matches(t, runWith(t, { cost: recordedCost * 2 }), { status: 0, stdout: /Warning: the cost of the tests has grown/ })
  matches(t, runWith(t, { minutes: 43 }), { status: 0, stdout: /Warning: this run is near its limit/ })
})

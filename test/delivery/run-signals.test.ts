import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { start } from '../app/command.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { isRunning, Site } from './setup.ts'

const config = 'acme/production/config'

/** After a signal, the main process lets its worker finish. The worker has no handler. */
const pool = `for (const name of ['SIGTERM', 'SIGQUIT']) process.on(name, () => worker.stdin.end())
  const worker = require('node:child_process').spawn('sh', ['-c', 'echo working; read line; sleep 0.3'], { stdio: ['pipe', 1, 2] })
  worker.on('exit', (code, signal) => { console.log(signal ?? 'finished'); process.exit() })`

test('lets the main process finish the jobs of its workers', async (t) => {
  const site = await Site.start(t)
  for (const [words, signal] of [[['run', config], 'SIGTERM'], [['lock', config, 'job'], 'SIGQUIT']] as const) {
    const command = site.start([...words, '--', process.execPath, '-e', pool])
    await command.waitForOutput(/working/)
    command.child.kill(signal)
    matches(t, await command.ended, { code: 0, stdout: 'working\nfinished\n' }, `${words[0]} after ${signal}`)
  }
  const command = site.start(['run', config, '--', 'sh', '-c', '"$0" -e "$1"; true', process.execPath, pool])
  await command.waitForOutput(/working/)
  await site.write({ A: '1' })
  t.equal(await command.waitForOutput(/(.*\n){3}/), 'working\nfinished\nworking\n', 'in a restart, behind a start script')
})

test('ends a child whose parent waits for it, and a child in another process group', async (t) => {
  const site = await Site.start(t)
  const script = 'trap "echo cleaned; exit" TERM; timeout 600 sh -c "echo \\$\\$; exec sleep 600"'
  const command = site.start(['run', config, '--stop-timeout', '3s', '--', 'sh', '-c', script])
  await command.waitForOutput(/\n/)
  await site.write({ A: '1' })
  const [first, cleaned, second] = (await command.waitForOutput(/\n\d+\n/)).split('\n')
  t.strictSame([isRunning(Number(first)), cleaned], [false, 'cleaned'])
  command.child.kill('SIGKILL')
  await waitFor(() => !isRunning(Number(second)), 'the end of the child')
})

test('restarts a program that has survived SIGINT or SIGQUIT, but not after SIGTERM', async (t) => {
  const site = await Site.start(t)
  const script = `for (const name of ['SIGINT', 'SIGQUIT', 'SIGTERM']) process.on(name, () => console.log(name))
    process.on('SIGUSR2', () => process.exit(3))
    setInterval(() => {}, 1000)
    console.log('A=' + process.env.A)`
  await site.write({ A: 'first' })
  const command = site.start(['run', config, '--stop-timeout', '1s', '--', process.execPath, '-e', script])
  await command.waitForOutput(/A=first/)
  for (const signal of ['SIGQUIT', 'SIGINT'] as const) {
    command.child.kill(signal)
    await command.waitForOutput(new RegExp(`${signal}\n$`))
    matches(t, await site.settled(await site.write({ A: `after ${signal}.` })), { state: 'current' })
    await command.waitForOutput(new RegExp(`A=after ${signal}.\n$`))
  }
  command.child.kill('SIGTERM')
  await command.waitForOutput(/SIGTERM\n$/)
  matches(t, await site.run(['put', config, 'A', '"last"', '--wait', '3s']), { code: 1 })
  command.child.kill('SIGUSR2')
  matches(t, await command.ended, { code: 3, stdout: /A=after SIGINT.\nSIGTERM\n$/ })
  await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
})

test('does not start the program again after a stop during a restart', async (t) => {
  const site = await Site.start(t)
  const script = 'trap "echo TERM" TERM; trap "exit 4" INT; echo started; while :; do sleep 600 & wait; done'
  const revision = await site.write({ A: '1' })
  const command = site.start(['run', config, '--stop-timeout', '60s', '--', 'sh', '-c', script])
  await site.settled(revision)
  await site.write({ A: '2' })
  await command.waitForOutput(/TERM/)
  command.child.kill('SIGINT')
  matches(t, await command.ended, { code: 4, stdout: 'started\nTERM\n' })
  await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
})

test('keeps the program running after standard error was closed', async (t) => {
  const site = await Site.start(t)
  const command = site.start(['run', config, '--', 'sh', '-c', 'echo "A=$A"; exec sleep 600'])
  await command.waitForOutput(/\n/)
  await once(command.child.stderr!.destroy(), 'close')
  matches(t, await site.settled(await site.write({ A: '1' })), { state: 'current' })
  t.equal(command.output.stdout, 'A=\nA=1\n')
})

test('kills a probe that hangs, with its children', async (t) => {
  const site = await Site.start(t)
  const pids = join(site.folder, 'pids')
  const script = 'timeout 600 sh -c \'echo $$ >> "$HOME/pids"; exec sleep 600\' & wait'
  const command = site.start(['run', config, '--ready-exec', script, '--', 'sleep', '600'])
  const read = (): number[] => existsSync(pids) ? readFileSync(pids, 'utf8').trim().split('\n').map(Number) : []
  await waitFor(() => read().length === 2, 'the second probe')
  t.equal(isRunning(read()[0]!), false)
  command.child.kill('SIGTERM')
  await command.ended
  await waitFor(() => !read().some(isRunning), 'the end of the last probe')
})

const container = ['--pid', '--fork', '--kill-child', '--mount-proc']
const skip = spawnSync('unshare', [...container, 'true']).status !== 0 && 'requires a process namespace'

test('does not wait for dead processes as the first process of a container', { skip }, async (t) => {
  const site = await Site.start(t)
  writeFileSync(join(site.folder, 'start.sh'), 'sh -c "echo started; exec sleep 600"; true')
  // A wait for the whole timeout would exceed the time limit of `settled`.
  const words = ['run', config, '--url', site.node.url, '--no-cache', '--stop-timeout', '1h', '--', 'sh', 'start.sh']
  const command = start(t, words, {}, { program: ['unshare', ...container, process.execPath, program()], cwd: site.folder })
  await command.waitForOutput(/started/)
  matches(t, await site.settled(await site.write({ A: '1' })), { state: 'current' })
})

test('lists two containers with the same host name and process id as two consumers', { skip }, async (t) => {
  const site = await Site.start(t)
  const installation = { program: ['unshare', ...container, process.execPath, program()] as [string, ...string[]], cwd: site.folder }
  const connection = ['--url', site.node.url, '--no-cache']
  for (const words of [['run', config, ...connection, '--', 'sleep', '600'], ['sync', config, 'same.json', ...connection]]) {
    for (let left = 2; left > 0; left--) start(t, words, {}, installation)
  }
  await t.resolves(waitFor(async () => (await site.consumers()).length === 4, 'four consumers'))
})

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { isRunning, Site } from './setup.ts'

const config = 'acme/production/config'
const pidsIn = (text: string): number[] => [...text.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid))

test('sets the effective values as variables, and passes on arguments and the exit code', async (t) => {
  const site = await Site.start(t)
  await site.write({ PORT: 80, TEXT: 'default' }, 'acme')
  await site.write({ TEXT: '$(date) "a"\nb', 'db.pool': { size: 2 } })
  const script = 'const { PORT, TEXT, OWN } = process.env; console.log(JSON.stringify([PORT, TEXT, process.env["db.pool"], OWN, process.argv[1]])); process.exit(7)'
  // In tests, `execPath` is a shell script, which would drop the variable with a dot.
  const { code, stdout } = await site.run(['run', config, '--', process.argv0, '-e', script, '--', '--url'], { OWN: 'kept', PORT: '1' })
  t.strictSame([code, JSON.parse(stdout)], [7, ['80', '$(date) "a"\nb', '{"size":2}', 'kept', '--url']])
  const service = { CHANGEWELL_SERVICE_HOST: '127.0.0.1', CHANGEWELL_SERVICE_PORT: '9000', CHANGEWELL_PORT: 'tcp://127.0.0.1:9000' }
  const printed = await site.run(['run', config, '--once', '--', process.execPath, '-p', 'JSON.stringify(process.env)'], service)
  matches(t, JSON.parse(printed.stdout), service)
  matches(t, await site.run(['run', config, '--', 'no-such-program']), { code: 127, stderr: containing('cannot start no-such-program') })

  await site.write({ LD_PRELOAD: '', NODE_OPTIONS: '', PATH: '/bin:/usr/bin', 'a=b': '', NUL: '\0', BIG: 'x'.repeat(131_072) })
  const refused = await site.run(['run', config, '--allow', 'PATH', '--', 'echo', 'started'])
  matches(t, refused, { code: 1, stdout: '' })
  t.strictSame([...refused.stderr.matchAll(/the key "(.*?)"/g)].map(([, key]) => key), ['BIG', 'LD_PRELOAD', 'NODE_OPTIONS', 'NUL', 'a=b'])
})

test('restarts once for each write, and returns to values with which the program runs', async (t) => {
  const site = await Site.start(t)
  let revision = await site.write({ A: '1', B: '1' })
  const script = 'test $A = crash && exit 9; sleep 1000 & echo "$A $B pid $$ pid $!"; wait'
  const command = site.start(['run', config, '--start-time', '2s', '--', 'sh', '-c', script])
  matches(t, await site.settled(revision), { name: 'sh', state: 'current' })
  await command.waitForOutput(/^1 1 /)
  await site.settled(await site.write({ A: '2', B: '2' }))
  await site.settled(await site.write({ A: '2' }))
  revision = await site.write({ PATH: '/tmp' })
  matches(t, await site.settled(revision), { rejected: { reason: containing('add --allow PATH') } })
  revision = await site.write({ PATH: undefined, A: 'crash' })
  matches(t, await site.settled(revision), { rejected: { reason: 'sh failed with the new values (exit code 9)' } })
  const output = await command.waitForOutput(/(.*\n){3}/)
  t.equal(output.replaceAll(/ pid \d+/g, ''), '1 1\n2 2\n2 2\n')
  t.strictSame(pidsIn(output).map(isRunning), [false, false, false, false, true, true])

  command.child.kill('SIGKILL')
  await waitFor(() => !pidsIn(output).some(isRunning), 'the end of all processes')

  await site.node.app.close()
  const offline = site.start(['run', config, '--start-time', '20s', '--', 'sh', '-c', script])
  t.match(await offline.waitForOutput(/\n/), /^2 2 /, 'starts with the last good values during an outage')
  offline.child.kill('SIGTERM')
  t.strictSame(pidsIn((await offline.ended).stdout).map(isRunning), [false, false])
})

for (const words of [['run', config], ['lock', config, 'job']]) {
  test(`ends the program if ${words[0]} is killed directly after it has started the program`, async (t) => {
    const site = await Site.start(t)
    const hook = join(site.folder, 'hook.cjs')
    writeFileSync(hook, `const processes = require('node:child_process')
      const { spawn } = processes
      processes.spawn = (file, ...rest) => {
        const child = spawn(file, ...rest)
        if (file !== 'sleep') return child
        require('node:fs').writeSync(1, 'pid ' + child.pid + '\\n')
        process.kill(process.pid, 'SIGKILL')
      }`)
    const command = site.start([...words, '--', 'sleep', '1000'], { NODE_OPTIONS: `--require=${hook}` })
    const [pid] = pidsIn(await command.waitForOutput(/pid \d+\n/))
    t.teardown(() => { if (isRunning(pid!)) process.kill(pid!, 'SIGKILL') })
    await waitFor(() => !isRunning(pid!), 'the end of the program')
    matches(t, await command.ended, { code: null, stderr: '' })
  })
}

test('passes on signals, and sends a signal instead of a restart', async (t) => {
  const site = await Site.start(t)
  await site.write({ A: '1' })
  const script = `for (const name of ['SIGHUP', 'SIGUSR2']) process.on(name, () => console.log(name))
    process.on('SIGTERM', () => process.exit(5))
    console.log('pid', require('node:child_process').spawn('sleep', ['1000']).pid)`
  const command = site.start(['run', config, '--signal', 'usr2', '--', process.execPath, '-e', script])
  await command.waitForOutput(/pid/)
  command.child.kill('SIGHUP')
  await command.waitForOutput(/SIGHUP/)
  await site.write({ A: '2' })
  await command.waitForOutput(/SIGUSR2/)
  command.child.kill('SIGTERM')
  const { code, stdout } = await command.ended
  t.strictSame([code, pidsIn(stdout).map(isRunning)], [5, [false]])
  await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
})

test('ends the processes that the program leaves behind, and dies of the same signal', async (t) => {
  const site = await Site.start(t)
  const command = site.start(['run', config, '--once', '--', 'sh', '-c', 'sleep 1000 & echo pid $!; kill -TERM $$'])
  const { stdout } = await command.ended
  t.strictSame([command.child.signalCode, pidsIn(stdout).map(isRunning)], ['SIGTERM', [false]])
})

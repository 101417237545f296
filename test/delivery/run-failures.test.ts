import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import type { RunningCommand } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

const config = 'acme/production/config'

/** Prints its value and its process id, and crashes when the test sends SIGUSR1. */
const service = ['--', 'sh', '-c', 'trap "exit 9" USR1; echo "$A $$"; sleep 600 & wait']

async function crash (command: RunningCommand, value: string): Promise<number | null> {
  const pattern = new RegExp(`${value} (\\d+)\n$`)
  process.kill(Number(pattern.exec(await command.waitForOutput(pattern))![1]), 'SIGUSR1')
  return (await command.ended).code
}

async function listed (site: Site, state: string) {
  await waitFor(async () => (await site.consumers()).some((each) => each.state === state), `a consumer that is ${state}`)
  return await site.consumers()
}

test('lists a crashed program as failed, and gives its next start the last good values', async (t) => {
  const site = await Site.start(t)
  const good = await site.write({ A: 'good' })
  const first = site.start(['run', config, ...service])
  const { instance } = await site.settled(good)
  const bad = await site.write({ A: 'bad' })
  matches(t, await site.settled(bad), { state: 'current' })
  t.equal(await crash(first, 'bad'), 9)
  const rejected = { revision: bad, reason: 'sh failed (exit code 9)' }
  matches(t, await listed(site, 'failed'), [{ instance, rejected }])

  await site.node.post('/tenants/acme%2Fproduction/collections', { name: 'unrelated' })
  const second = site.start(['run', config, ...service])
  t.match(await second.waitForOutput(/\n/), /^good /)
  matches(t, await listed(site, 'rejected'), [{ instance, rejected }], 'replaces the failed entry')

  second.child.kill('SIGTERM')
  await second.ended
  await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
  const third = site.start(['run', config, ...service])
  t.match(await third.waitForOutput(/\n/), /^bad /, 'a restart gives the values another chance')
  await listed(site, 'current')
  await crash(third, 'bad')

  const fourth = site.start(['run', config, ...service])
  await listed(site, 'rejected')
  matches(t, await site.settled(await site.write({ A: 'bad' })), { state: 'current' }, 'so does a write')
  t.match(await fourth.waitForOutput(/\n.*\n/), /^good \d+\nbad /)
})

test('keeps the values after a crash that follows the trial time', async (t) => {
  const site = await Site.start(t)
  const words = ['run', config, '--trial-time', '1s', ...service]
  const old = await site.write({ A: 'old' })
  const first = site.start(words)
  await site.settled(old)
  await site.settled(await site.write({ A: 'new' }))
  const confirmedAt = performance.now()
  await waitFor(() => performance.now() > confirmedAt + 1000, 'the end of the trial time')
  await crash(first, 'new')
  await listed(site, 'failed')
  t.match(await site.start(words).waitForOutput(/\n/), /^new /)
  matches(t, await listed(site, 'current'), [{ name: 'sh' }])
})

test('confirms nothing before the start time, and lists a program that cannot start', async (t) => {
  const site = await Site.start(t)
  const revision = await site.write({ A: 'first' })
  const command = site.start(['run', config, '--start-time', '1h', ...service])
  await listed(site, 'late')
  matches(t, await site.run(['put', config, 'A', '"first"', '--wait', '1s']), { code: 1 })
  t.equal(await crash(command, 'first'), 9)
  matches(t, await listed(site, 'failed'), [{ rejected: { revision } }])

  matches(t, await site.run(['run', config, '--name', 'missing', '--', 'no-such-program']), { code: 127 })
  matches(t, (await site.consumers()).find(({ name }) => name === 'missing'), { state: 'failed' })
})

test('does not confirm a change that it only signals', async (t) => {
  const site = await Site.start(t)
  const revision = await site.write({ A: '1' })
  const command = site.start(['run', config, '--signal', 'HUP', '--', 'sh', '-c', 'trap "echo HUP" HUP; while :; do sleep 600 & wait; done'])
  await site.settled(revision)
  matches(t, await site.run(['put', config, 'A', '"2"', '--wait', '2s']), { code: 1 })
  await command.waitForOutput(/HUP/)
  matches(t, await site.settled(await site.write({ A: '1' })), { state: 'current' })
})

test('confirms a signalled change with --confirm-signal, unless the program fails', async (t) => {
  const site = await Site.start(t)
  const words = ['run', config, '--confirm-signal', '--signal', 'HUP']
  const reloading = ['--', 'sh', '-c', 'trap \'test -e "$HOME/bad" && exit 9; echo HUP\' HUP; echo $A; while :; do sleep 600 & wait; done']
  const first = await site.write({ A: '1' })
  const command = site.start([...words, ...reloading])
  await site.settled(first)
  for (const A of ['2', '2', '1']) matches(t, await site.settled(await site.write({ A })), { state: 'current' })
  writeFileSync(join(site.folder, 'bad'), '')
  const revision = await site.write({ A: 'bad' })
  matches(t, await command.ended, { code: 9, stdout: '1\nHUP\nHUP\n' })
  matches(t, await listed(site, 'failed'), [{ revision: revision - 1, rejected: { revision, reason: 'sh failed (exit code 9)' } }])
  matches(t, await site.run(['run', config, '--confirm-signal', '--', 'true']), { code: 2, stderr: /needs a signal/ })
})

test('lists a program as failed that dies of the signal of --confirm-signal', async (t) => {
  const site = await Site.start(t)
  const first = await site.write({ A: '1' })
  site.start(['run', config, '--confirm-signal', '--signal', 'HUP', '--', 'sleep', '600'])
  await site.settled(first)
  const revision = await site.write({ A: '2' })
  matches(t, await listed(site, 'failed'), [{ rejected: { revision, reason: 'sleep failed (SIGHUP)' } }])
})

test('never repeats a job with earlier values', async (t) => {
  const site = await Site.start(t)
  const job = ['--', 'sh', '-c', 'echo $A; test $A = good && sleep 1.5']
  await site.write({ A: 'good' })
  matches(t, await site.run(['run', config, ...job]), { code: 0 })
  t.strictSame(await site.consumers(), [])
  await site.write({ A: 'bad' })
  for (const options of [[], ['--once']]) matches(t, await site.run(['run', config, ...options, ...job]), { code: 1, stdout: 'bad\n' })
})

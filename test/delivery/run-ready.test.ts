import { once } from 'node:events'
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { portOf } from '../tls/https.ts'
import { Site } from './setup.ts'

// The tests mostly wait.
t.jobs = 4

const config = 'acme/production/config'

/** Passes if the file with the name of the value exists. */
const probe = ['--ready-exec', 'test -e "$HOME/$A"']
const service = ['--', 'sh', '-c', 'echo $A; until test -e "$HOME/crash-$A"; do sleep 0.1; done; exit 9']

const touch = (site: Site, name: string): void => writeFileSync(join(site.folder, name), '')

async function listed (site: Site, state: string, reason = /(?:)/): Promise<Consumer> {
  let found: Consumer | undefined
  await waitFor(async () => {
    [found] = await site.consumers()
    return found?.readiness?.state === state && reason.test(found.readiness.reason ?? '')
  }, `a consumer that is ${state}`)
  return found!
}

async function start (t: Test, ...options: string[]) {
  const site = await Site.start(t)
  touch(site, 'old')
  const revision = await site.write({ A: 'old' })
  const command = site.start(['run', config, ...probe, ...options, ...service])
  await site.settled(revision)
  return { site, command, revision }
}

t.test('confirms values after the probe has passed, and rejects them after an exit before it', async (t) => {
  const { site, command, revision } = await start(t)
  const slow = await site.write({ A: 'slow' })
  await command.waitForOutput(/slow/)
  matches(t, await site.run(['put', config, 'A', '"slow"', '--wait', '2s']), { code: 1 })
  matches(t, await listed(site, 'starting'), { revision })
  touch(site, 'slow')
  matches(t, await site.settled(slow), { state: 'current', readiness: { state: 'ready' } })

  await site.write({ A: 'never' })
  await command.waitForOutput(/never/)
  const bad = await site.write({ A: 'bad' })
  await command.waitForOutput(/bad/)
  touch(site, 'crash-bad')
  matches(t, await site.settled(bad), { rejected: { reason: 'sh failed with the new values (exit code 9)' } })
  t.equal(await command.waitForOutput(/bad\n.*\n/), 'old\nslow\nnever\nbad\nslow\n', 'returns only to values that were ready')

  await site.write({ A: 'never' })
  await command.waitForOutput(/slow\nnever\n$/)
  command.child.kill('SIGTERM')
  await command.ended
  t.equal(command.child.signalCode, 'SIGTERM', 'a signal ends the wait')
})

t.test('returns to the previous values after the timeout only if they were ready', async (t) => {
  const { site, command } = await start(t, '--ready-timeout', '3s')
  const reason = 'sh was not ready with the new values (--ready-exec failed (exit code 1))'
  matches(t, await site.settled(await site.write({ A: 'bad' })), { rejected: { reason } })
  await listed(site, 'ready')

  rmSync(join(site.folder, 'old'))
  await listed(site, 'unready')
  const revision = await site.write({ A: 'new' })
  await command.waitForOutput(/new/)
  await waitFor(() => command.output.stderr.match(/program is not ready/g)?.length === 3, 'the timeout')
  touch(site, 'new')
  matches(t, await site.settled(revision), { state: 'current' })
  t.equal(command.output.stdout, 'old\nbad\nold\nnew\n')
})

t.test('keeps an unready trial until its abort, and reports the reason of an HTTP probe', async (t) => {
  const site = await Site.start(t)
  const port = await freePort()
  const server = `console.log(process.env.A); require('node:http')
    .createServer((_, response) => response.writeHead(process.env.A === 'bad' ? 500 : 200).end()).listen(${port}, '127.0.0.1')`
  const revision = await site.write({ A: 'old' })
  const command = site.start(['run', config, '--ready', `http://127.0.0.1:${port}`, '--ready-timeout', '5s', '--', process.execPath, '-e', server])
  await site.settled(revision)
  const id = Number((await site.run(['put', config, 'A', '"bad"', '--stages', '5%:1h'])).stdout)
  await waitFor(() => command.output.stderr.includes('the program is not ready'), 'the timeout')
  await site.node.post(`/rollouts/${id}/abort`, {})
  t.equal(await command.waitForOutput(/bad\n.*\n/), 'old\nbad\nold\n')
  t.match(command.output.stderr, /not ready: status 500\n/)
  t.notMatch(command.output.stderr, /rejected/)
  await listed(site, 'ready')
})

t.test('prints once why an instance is still starting, while a command waits', async (t) => {
  const { site } = await start(t, '--ready-timeout', '1h')
  const id = (await site.run(['put', config, 'A', '"slow"', '--stages', '5%:1s'])).stdout.trim()
  const waiting = site.start(['rollouts', 'wait', id])
  const line = /^ *sh \(.+\) in acme\/production is starting: --ready-exec failed \(exit code 1\)$/gm
  await waitFor(() => waiting.output.stderr.match(line) !== null, 'the reason')
  t.equal((await site.run(['rollouts', 'show', id])).stdout.match(line)?.length, 1, 'show has it too')
  touch(site, 'slow')
  await waiting.ended
  t.equal(waiting.child.exitCode, 0)
  t.equal(waiting.output.stderr.match(line)!.length, 1)
})

t.test('probes again after the signal of --confirm-signal', async (t) => {
  const site = await Site.start(t)
  touch(site, 'old')
  const revision = await site.write({ A: 'old' })
  const reloading = ['--', 'sh', '-c', 'trap "echo HUP" HUP; while :; do sleep 600 & wait; done']
  const command = site.start(['run', config, ...probe, '--ready-timeout', '2s', '--signal', 'HUP', '--confirm-signal', ...reloading])
  await site.settled(revision)
  const next = await site.write({ A: 'new' })
  matches(t, await listed(site, 'unready'), { revision, state: 'late' })
  touch(site, 'new')
  matches(t, await site.settled(next), { state: 'current' })
  t.equal(command.output.stdout, 'HUP\n')
})

t.test('sync confirms files after --exec and the probe, and goes on probing', async (t) => {
  const site = await Site.start(t)
  const scripts = ['--exec', 'cp "$HOME/out/A" "$HOME/loaded"', '--ready-exec', 'cat "$HOME/loaded"; grep -q good "$HOME/loaded"']
  const words = ['sync', config, join(site.folder, 'out'), ...scripts, '--ready-timeout', '2s']
  const revision = await site.write({ A: 'good' })
  const command = site.start(words)
  await site.settled(revision)
  await site.write({ A: 'bad' })
  matches(t, await listed(site, 'unready'), { revision, readiness: { reason: '--ready-exec failed (exit code 1): bad' } })
  matches(t, await site.settled(await site.write({ A: 'good again' })), { state: 'current' })
  writeFileSync(join(site.folder, 'loaded'), 'broken')
  matches(t, await listed(site, 'unready', /broken/), { state: 'current' })
  command.child.kill('SIGTERM')
  await command.ended

  matches(t, await site.run([...words, '--once']), { code: 0 })
  await site.write({ A: 'bad' })
  matches(t, await site.run([...words, '--once']), { code: 1, stderr: containing('the program was not ready') })
})

for (const options of [['--exec', 'touch "$HOME/out/A"'], []]) {
  t.test(`sync does not confirm files that the program is still loading ${options[0] ?? ''}`, async (t) => {
    const site = await Site.start(t)
    const file = join(site.folder, 'out/A')
    // Like nginx, the server answers with its old configuration for a moment.
    const server = createServer((_, response) => {
      const isLoaded = Date.now() - (statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? Infinity) > 500
      response.writeHead(isLoaded && readFileSync(file, 'utf8') === 'bad' ? 502 : 200).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => { server.close() })
    const revision = await site.write({ A: 'good' })
    site.start(['sync', config, join(site.folder, 'out'), ...options, '--ready', `http://127.0.0.1:${portOf(server)}`, '--ready-timeout', '2s'])
    await site.settled(revision)
    await site.write({ A: 'bad' })
    matches(t, await listed(site, 'unready', /502/), { revision, state: 'late' })
  })
}

t.test('refuses a probe that cannot work, without printing its password', async (t) => {
  const site = await Site.start(t)
  for (const [options, text] of [
    [['--ready', 'ftp://user:hunter2@127.0.0.1'], 'needs a URL such as'],
    [['--ready', 'tcp://127.0.0.1'], 'needs a URL such as'],
    [['--ready-exec', ''], 'is empty'],
    [['--ready-timeout', '1m'], 'needs a probe'],
    [['--ready-exec', 'true', '--job'], 'cannot be used with'],
  ] as const) {
    const { code, stderr } = await site.run(['run', config, ...options, '--', 'true'])
    t.strictSame([code, stderr.includes(text), stderr.includes('hunter2')], [2, true, false], options.join(' '))
  }
})

t.test('keeps a file while the program is ready, and deletes it before a restart', async (t) => {
  const site = await Site.start(t)
  const mark = join(site.folder, 'mark')
  touch(site, 'mark')
  await site.write({ A: 'first' })
  const script = 'trap "echo stopping; exit" TERM; echo $A; while :; do sleep 0.1; done'
  const command = site.start(['run', config, ...probe, '--mark-ready', mark, '--drain', '1h', '--', 'sh', '-c', script])
  await command.waitForOutput(/first/)
  t.equal(existsSync(mark), false, 'deletes the file of a killed process')

  const second = await site.write({ A: 'second' })
  await t.resolves(command.waitForOutput(/second/), 'does not drain a program that is not ready')
  touch(site, 'second')
  await site.settled(second)
  t.equal(existsSync(mark), true)

  await site.write({ A: 'third' })
  await waitFor(() => !existsSync(mark), 'the deletion')
  await listed(site, 'starting')
  t.equal(await command.waitForOutput(/second/), 'first\nstopping\nsecond\n', 'the program keeps running')
  command.child.kill('SIGTERM')
  matches(t, await command.ended, { stdout: 'first\nstopping\nsecond\nstopping\n' }, 'a signal ends the drain')
})

t.test('restarts the program after the drain, and refuses a file with data', async (t) => {
  const site = await Site.start(t)
  const mark = join(site.folder, 'mark')
  for (const name of ['old', 'new']) touch(site, name)
  const revision = await site.write({ A: 'old' })
  site.start(['run', config, ...probe, '--mark-ready', mark, '--drain', '1s', ...service])
  await site.settled(revision)
  matches(t, await site.settled(await site.write({ A: 'new' })), { state: 'current', readiness: { state: 'ready' } })
  t.equal(existsSync(mark), true)

  const data = join(site.folder, 'data')
  writeFileSync(data, 'text')
  const cases: Array<[string[], RegExp]> = [
    [[...probe, '--mark-ready', data], /would delete/],
    [[...probe, '--mark-ready', join(site.folder, 'missing/mark')], /writable folder/],
    [['--mark-ready', mark], /needs a probe/],
    [[...probe, '--drain', '1s'], /Add --mark-ready/],
  ]
  for (const [options, stderr] of cases) matches(t, await site.run(['run', config, ...options, ...service]), { code: 2, stderr })
})

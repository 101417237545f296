import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { rolloutsIn } from '../../model/trial.ts'
import type { RunningCommand } from '../app/command.ts'
import { filesWith, newRecipient } from '../sealed/keys.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { startNginx } from '../support/proxies.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

// The tests mostly wait.
t.jobs = 4

const config = 'acme/production/config'

/** Prints its value, and fails if the value starts with `bad`, or while the file `broken` has the value. */
const service = ['--', 'sh', '-c', `echo "$A"; case "$A" in bad*) exit 7;; esac
  until test -e "$HOME/broken" && grep -qsx "$A" "$HOME/broken"; do sleep 0.1; done; exit 9`]

/** Starts a node with the value `old`, and a command that has confirmed it. */
async function start (t: Test, words: (site: Site) => string[]): Promise<{ site: Site, command: RunningCommand }> {
  const site = await Site.start(t)
  const revision = await site.write({ A: 'old' })
  const command = site.start(words(site))
  await site.settled(revision)
  return { site, command }
}

/** Returns the id of the rollout. By default, it stays in its first stage until the test ends it. */
async function roll (site: Site, data: string, { seconds = 3600, collection = 'config' } = {}): Promise<number> {
  const changes = [{ tenant: 'acme/production', collection, key: 'A', data }]
  const { status, text, body } = await site.node.post('/imports', { changes, stages: [{ ring: '5%', seconds }] })
  if (status !== 202) throw new Error(text)
  return body.id
}

async function decide (site: Site, id: number, decision: 'abort' | 'finish'): Promise<void> {
  const { status, text } = await site.node.post(`/rollouts/${id}/${decision}`, {})
  if (status >= 300) throw new Error(text)
}

/** Waits until a consumer is `current` with the trial of the rollout, or without a trial. */
async function confirmed (site: Site, id?: number): Promise<void> {
  const isConfirmed = ({ state, trials }: Consumer): boolean => state === 'current' && trials?.[0] === id
  await waitFor(async () => (await site.consumers()).some(isConfirmed), `the confirmation of ${id ?? 'the committed values'}`)
}

async function assertAborts (t: Test, site: Site, id: number, reason: string): Promise<void> {
  await site.run(['rollouts', 'wait', String(id), '--timeout', '60s'])
  matches(t, (await site.node.get(`/rollouts/${id}`)).body, { state: 'aborted', reason: containing(reason) })
}

async function stop (command: RunningCommand, signal: NodeJS.Signals = 'SIGTERM'): Promise<string> {
  command.child.kill(signal)
  return (await command.ended).stdout
}

const stored = (site: Site, text: string): string[] => filesWith(join(site.folder, '.cache'), text)
const read = (site: Site, name: string): string => readFileSync(join(site.folder, name), 'utf8')

/** Returns a function that sends a request through nginx. Without nginx, the function tries the ports in turn. */
async function startBalancer (t: Test, ports: number[]): Promise<() => Promise<Response>> {
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  if (spawnSync('which', ['nginx']).status !== 0) {
    let count = 0
    const send = (): Promise<Response> => fetch(`http://${addresses[count++ % addresses.length]}`)
    return () => send().catch(send).catch(send)
  }
  const url = await startNginx(t, (port) => `
    upstream service { ${addresses.map((address) => `server ${address} max_fails=0;`).join(' ')} }
    server { listen 127.0.0.1:${port}; location / { proxy_pass http://service; } }`)
  return () => fetch(url)
}

t.test('fails no request behind a balancer during a good change to three instances', async (t) => {
  const site = await Site.start(t)
  await site.write({ A: 'old' })
  const server = `
    const log = (event) => require('node:fs').appendFileSync(process.env.HOME + '/log', event + ' ' + process.env.PORT + '\\n')
    const server = require('node:http').createServer((_, response) => response.end(process.env.A))
    server.listen(process.env.PORT, '127.0.0.1', () => log('up'))
    process.on('SIGTERM', () => { log('down'); server.close() })`
  const ports = [await freePort(), await freePort(), await freePort()]
  for (const port of ports) site.start(['run', config, '--', process.execPath, '-e', server], { PORT: String(port) })
  await waitFor(async () => (await site.consumers()).filter(({ state }) => state === 'current').length === 3, 'three instances')
  await waitFor(() => existsSync(join(site.folder, 'log')) && read(site, 'log').match(/up/g)?.length === 3, 'three servers')
  writeFileSync(join(site.folder, 'log'), '')
  const request = await startBalancer(t, ports)
  const responses = new Set<string>()
  const done = new AbortController()
  t.teardown(() => done.abort())
  const requests = (async () => {
    for (; !done.signal.aborted; await sleep(10)) {
      responses.add(await request().then(async (response) => `${response.status} ${await response.text()}`).catch(String))
    }
  })()

  const id = await roll(site, 'new', { seconds: 2 })
  matches(t, await site.run(['rollouts', 'wait', String(id), '--timeout', '60s']), { code: 0 })
  matches(t, await site.run(['put', config, 'A', '"new"', '--wait', '30s', '--min-consumers', '3']), { code: 0 })
  await waitFor(() => read(site, 'log').match(/up/g)?.length === 3, 'three restarts')
  done.abort()
  await requests
  t.strictSame([...responses], ['200 old', '200 new'])
  const log = read(site, 'log')
  t.match(log, /^(down (\d+)\nup \2\n){3}$/, 'restarts one instance at a time')
  t.strictSame(new Set(log.match(/\d+/g)), new Set(ports.map(String)))
})

t.test('gives a value that crashes the program to one of three instances, and aborts', async (t) => {
  const site = await Site.start(t)
  await site.write({ A: 'old' })
  const commands = [1, 2, 3].map(() => site.start(['run', config, ...service]))
  const areCurrent = async (): Promise<boolean> => (await site.consumers()).filter(({ state }) => state === 'current').length === 3
  await waitFor(areCurrent, 'three instances')
  await assertAborts(t, site, await roll(site, 'bad', { seconds: 2 }), 'sh failed with the new values (exit code 7)')
  await waitFor(areCurrent, 'the return of the canary')
  t.strictSame((await Promise.all(commands.map((each) => stop(each)))).sort(), ['old\n', 'old\n', 'old\nbad\nold\n'])
  t.strictSame(stored(site, '"bad"'), [])
})

t.test('restarts for a trial and for its abort, and stores the values only after the last write', async (t) => {
  const { site, command } = await start(t, () => ['run', config, ...service])
  const first = await roll(site, 'tried')
  await confirmed(site, first)
  await decide(site, first, 'abort')
  await confirmed(site)
  const second = await roll(site, 'tried')
  await confirmed(site, second)
  t.strictSame(stored(site, 'tried'), [])
  await decide(site, second, 'finish')
  await waitFor(() => stored(site, '["A","tried"]').length > 0, 'the last good values')
  await site.settled(await site.write({ A: 'bad' }))
  t.equal(await command.waitForOutput(/bad\n.*\n/), 'old\ntried\nold\ntried\nbad\ntried\n')
  t.strictSame(command.output.stderr.match(/.*trial.*/g), [first, second].map((id) => `changewell: the values are a trial of rollout ${id}`))
})

t.test('reports a later crash with its trial, and does not blame the same values afterwards', async (t) => {
  const { site, command } = await start(t, () => ['run', config, ...service])
  const id = await roll(site, 'tried')
  await confirmed(site, id)
  writeFileSync(join(site.folder, 'broken'), 'tried\n')
  matches(t, await command.ended, { code: 9 })
  await assertAborts(t, site, id, 'sh failed (exit code 9)')
  const [failed] = await site.consumers()
  t.strictSame([failed!.state, failed!.trials, rolloutsIn(failed!.rejected!.trial)], ['failed', undefined, [id]])
  t.strictSame([stored(site, 'tried'), stored(site, 'blamed')], [[], []])

  rmSync(join(site.folder, 'broken'))
  const next = site.start(['run', config, ...service])
  await confirmed(site)
  await confirmed(site, await roll(site, 'tried'))
  t.equal(await stop(next), 'old\ntried\n')
})

t.test('returns to the previous values after a later crash with --restart, but only once', async (t) => {
  const { site, command } = await start(t, () => ['run', config, '--restart', ...service])
  await site.settled(await site.write({ A: 'new' }))
  writeFileSync(join(site.folder, 'broken'), 'new\n')
  await command.waitForOutput(/new\nold\n/)
  await waitFor(async () => (await site.consumers()).map(({ state }) => state).join() === 'rejected', 'the rejection')
  writeFileSync(join(site.folder, 'broken'), 'old\n')
  matches(t, await command.ended, { code: 9, stdout: 'old\nnew\nold\n' })
  matches(t, await site.run(['run', config, '--restart', '--no-cache', ...service]), { code: 2, stderr: /Remove --no-cache/ })
})

t.test('returns to the previous values with --restart if it cannot store them', async (t) => {
  const { site, command } = await start(t, () => ['run', config, '--restart', '--cache', join(process.execPath, 'cache'), ...service])
  await site.settled(await site.write({ A: 'new' }))
  writeFileSync(join(site.folder, 'broken'), 'new\n')
  t.equal(await command.waitForOutput(/new\n.*\n/), 'old\nnew\nold\n')
})

t.test('returns to the committed values if a first start fails with an inherited trial', async (t) => {
  const words = ['run', config, '--no-cache', '--instance', 'web-1', ...service]
  const { site, command } = await start(t, () => words)
  const id = await roll(site, 'tried')
  await confirmed(site, id)
  await stop(command)
  writeFileSync(join(site.folder, 'broken'), 'tried\n')
  const heir = site.start(words)
  await assertAborts(t, site, id, 'sh failed with the new values (exit code 9)')
  await confirmed(site)
  t.equal(await stop(heir), 'tried\nold\n')
})

t.test('returns to the last good values after an abort if the committed ones are refused', async (t) => {
  const { site, command } = await start(t, () => ['run', config, ...service])
  const id = await roll(site, 'tried')
  await confirmed(site, id)
  const revision = await site.write({ PATH: '/nowhere' })
  matches(t, await site.settled(revision), { rejected: { reason: containing('could take over') } })
  await site.node.post(`/rollouts/${id}/abort`, {})
  t.equal(await command.waitForOutput(/tried\n.*\n/), 'old\ntried\nold\n')
})

t.test('does not restart for a trial of another collection', async (t) => {
  const { site, command } = await start(t, () => ['run', config, ...service])
  await site.node.post(`${production}/collections`, { name: 'other' })
  site.start(['run', 'acme/production/other', '--name', 'other', '--', 'sleep', '600'])
  await waitFor(async () => (await site.consumers()).filter(({ state }) => state === 'current').length === 2, 'both programs')
  const id = await roll(site, 'tried', { seconds: 1, collection: 'other' })
  matches(t, await site.run(['rollouts', 'wait', String(id), '--timeout', '60s']), { code: 0 })
  await stop(command)
  t.strictSame(command.output, { stdout: 'old\n', stderr: '' })
})

t.test('opens the sealed value of a trial', async (t) => {
  const recipient = newRecipient('billing')
  const { site, command } = await start(t, ({ folder }) => {
    writeFileSync(join(folder, 'key'), JSON.stringify(recipient.privateKey))
    return ['run', config, '--unseal', join(folder, 'key'), ...service]
  })
  const sealed = await seal('"hunter2"', { collection: 'config', key: 'A' }, [recipient])
  const { code, stdout, stderr } = await site.run(['put', config, 'A', sealed, '--stages', '5%:1h'])
  t.equal(code, 0, stderr)
  await confirmed(site, Number(stdout))
  t.equal(await stop(command), 'old\nhunter2\n')
  t.strictSame([stored(site, 'hunter2'), stored(site, '$sealed')], [[], []])
})

t.test('gets only the last write with a signal, because the program would fetch the committed values', async (t) => {
  const words = ['run', config, '--instance', 'web-1', '--signal', 'HUP', '--confirm-signal', '--',
    'sh', '-c', 'trap "echo HUP" HUP; echo $A; while :; do sleep 600 & wait; done']
  const { site, command } = await start(t, () => words)
  const id = await roll(site, 'new', { seconds: 1 })
  const { code, stderr } = await site.run(['rollouts', 'wait', String(id), '--timeout', '60s'])
  t.equal(code, 0)
  t.match(stderr, /sh in \S+: untried, because it takes no trials/)
  t.equal(await stop(command), 'old\nHUP\n')
})

/** The check refuses `bad`, and each reload appends the file to `log`. */
function sync ({ folder }: Site, name: string, file = name): string[] {
  return ['sync', config, join(folder, name), '--check', `! grep bad "$HOME/${file}"`, '--exec', `cat "$HOME/${file}" >> "$HOME/log"`]
}

t.test('reloads for the files of a trial and for its abort, but not for the last write', async (t) => {
  const { site, command } = await start(t, (site) => sync(site, 'a.env'))
  await assertAborts(t, site, await roll(site, 'bad'), '--check failed')
  await confirmed(site)
  const aborted = await roll(site, 'tried')
  await confirmed(site, aborted)
  matches(t, await site.run(['sync', config, join(site.folder, 'once.env'), '--once']), { code: 0, stderr: '' })
  t.equal(read(site, 'once.env'), 'A=old\n')
  await decide(site, aborted, 'abort')
  await confirmed(site)
  const finished = await roll(site, 'tried')
  await confirmed(site, finished)
  await decide(site, finished, 'finish')
  await confirmed(site)
  await stop(command)
  t.strictSame([read(site, 'a.env'), read(site, 'log')], ['A=tried\n', 'A=old\nA=tried\nA=old\nA=tried\n'])
})

for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  t.test(`restores the committed files without a node after ${signal} during a trial`, async (t) => {
    const { site, command } = await start(t, (site) => sync(site, 'out', 'out/A'))
    await confirmed(site, await roll(site, 'tried'))
    await site.write({ B: 'committed' })
    await waitFor(() => read(site, 'log') === 'oldtriedtried' && stored(site, 'committed').length > 0, 'the write during the trial')
    t.strictSame(stored(site, 'tried'), [])
    await site.node.app.close()
    await stop(command, signal)
    if (signal === 'SIGKILL') site.start(sync(site, 'out', 'out/A'))
    await waitFor(() => read(site, 'log') !== 'oldtriedtried', 'the reload')
    t.strictSame(['out/A', 'out/B', 'log'].map((name) => read(site, name)), ['old', 'committed', 'oldtriedtriedold'])
  })
}

for (const end of ['an abort', 'SIGTERM']) {
  t.test(`restores the last good files after ${end} if the committed ones fail the check`, async (t) => {
    const { site, command } = await start(t, (site) => sync(site, 'a.env'))
    const id = await roll(site, 'tried')
    await confirmed(site, id)
    await site.settled(await site.write({ B: 'bad' }))
    await (end === 'SIGTERM' ? stop(command) : site.node.post(`/rollouts/${id}/abort`, {}))
    await waitFor(() => read(site, 'log') !== 'A=old\nA=tried\n', 'the reload')
    t.strictSame([read(site, 'a.env'), read(site, 'log')], ['A=old\n', 'A=old\nA=tried\nA=old\n'])
  })
}

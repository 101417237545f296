import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { FaultProxy, problem, silence } from '../../../clients/contract/fault-proxy.ts'
import { Client } from '../../../clients/node/src/index.ts'
import { isRunning } from '../../delivery/setup.ts'
import { program } from '../../support/build.ts'
import { containing, matches } from '../../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run, runWithInput, start, type RunningCommand } from '../command.ts'

const node = await startNodeWithCollection(t)
await waitFor(() => node.app.database.clusterVersion >= 3, 'cluster version 3')
const client = new Client({ url: node.url, tenant: 'acme' })
const settings = { CHANGEWELL_URL: node.url }

/** @param words the name of the lock, and options */
function lock (t: Test, words: string, script: string, url = node.url): RunningCommand {
  return start(t, ['lock', 'acme/settings', ...words.split(' '), '--', 'sh', '-c', script], { CHANGEWELL_URL: url })
}

async function keysOf (name: string): Promise<Array<{ key: string, lease: string }>> {
  return (await node.get(`${keysPath}?prefix=${name}/`)).body.keys
}

function hasKeys (name: string, count: number): Promise<void> {
  return waitFor(async () => (await keysOf(name)).length === count, `${count} keys of ${name}`)
}

/** Survives SIGTERM, and prints the ids of three processes. `timeout` moves two of them to another process group. */
const stubborn = 'trap "echo TERM" TERM; timeout 600 sh -c "echo pids $$ \\$PPID \\$\\$; exec sleep 600" & while :; do sleep 600 & wait $!; done'

async function pidsOf (command: RunningCommand): Promise<number[]> {
  return /pids (.*)\n/.exec(await command.waitForOutput(/pids .*\n/))![1]!.split(' ').map(Number)
}

/** Waits for the lock, and returns the processes that are still running at that moment. */
async function survivors (name: string, pids: number[]): Promise<number[]> {
  const next = await client.lock('settings', name)
  const running = pids.filter(isRunning)
  await next.release()
  return running
}

t.test('passes on standard input and the exit code, and releases the lock', async (t) => {
  const input = join(tempDir(t), 'input')
  writeFileSync(input, 'text\n')
  const script = 'cat; echo $CHANGEWELL_FENCING_TOKEN $CHANGEWELL_LOCK; exit 7'
  const result = await runWithInput(t, input, ['lock', 'acme/settings', 'a b', '--', 'sh', '-c', script], settings)
  const [put, deletion] = await node.newest(2)
  t.strictSame(result, { code: 7, stdout: `text\n${put.revision} ${keysPath}/a%20b%2F${put.lease}\n`, stderr: '' })
  t.strictSame([deletion.type, deletion.key, deletion.expired], ['delete', put.key, undefined])
})

t.test('explains why the program does not start', async (t) => {
  matches(t, await run(t, ['lock', 'acme/settings', 'start', '--', 'no-such-program'], settings), { code: 127 })
  t.strictSame(await keysOf('start'), [])
  matches(t, await run(t, ['lock', 'acme/missing', 'start', '--', 'echo'], settings),
    { code: 1, stdout: '', stderr: containing('run: changewell collections create acme/missing') })
  t.strictSame((await client.leases()).filter(({ description }) => description === 'lock start'), [])
  const old = await FaultProxy.open(t, node.url)
  old.fault = problem(404, 'ROUTE_NOT_FOUND', '')
  matches(t, await lock(t, 'start', 'echo', old.url).ended, { code: 1, stdout: '', stderr: containing('a release without locks') })
})

t.test('runs nothing unless -- follows the name', async (t) => {
  for (const words of ['-- nice echo ran', 'name echo ran --timeout 5s', 'two words -- echo ran']) {
    matches(t, await run(t, ['lock', 'acme/settings', ...words.split(' ')], settings),
      { code: 2, stdout: '', stderr: containing('write the collection and the name of the lock, then --, and then the program') })
  }
})

t.test('leaves the queue after a timeout or a signal', async (t) => {
  const held = await client.lock('settings', 'busy')
  const interrupted = lock(t, 'busy', 'echo')
  await hasKeys('busy', 2)
  interrupted.child.kill('SIGINT')
  await interrupted.ended
  t.equal(interrupted.child.signalCode, 'SIGINT')
  matches(t, await lock(t, 'busy --timeout 1s', 'echo').ended, { code: 75, stdout: '', stderr: containing('did not get busy within 1s') })
  t.strictSame((await keysOf('busy')).map(({ key }) => key), [held.key])
  await held.release()
})

t.test('serves waiters in order, and wakes one for each release', async (t) => {
  const proxy = await FaultProxy.open(t, node.url)
  const held = await client.lock('settings', 'order')
  const waiters: RunningCommand[] = []
  for (const count of [1, 2, 3]) {
    waiters.push(lock(t, 'order --ttl 10m', 'trap "exit 9" TERM; echo $CHANGEWELL_FENCING_TOKEN; sleep 600 & wait', proxy.url))
    await waitFor(() => proxy.positions.length === count, 'the next waiter')
  }
  const keys = (await node.newest(4)).map(({ key }) => key)
  await held.release()
  let token = held.token
  for (const [place, waiter] of waiters.entries()) {
    const next = Number(await waiter.waitForOutput(/\n/))
    t.ok(next > token, 'the token rises')
    token = next
    t.strictSame(waiters.map(({ output }) => output.stdout !== ''), waiters.map((_, at) => at <= place))
    await waitFor(() => proxy.positions.length > waiters.length + place, 'the stream of the holder')
    waiter.child.kill('SIGTERM')
    matches(t, await waiter.ended, { code: 9, stderr: '' })
  }
  // A waiter that wakes up opens a new stream.
  const followed = proxy.requests.flatMap(({ url }) => new URL(url, proxy.url).searchParams.getAll('key'))
  t.strictSame(followed, [...keys.slice(0, -1), ...keys.slice(1)], 'each follows the key before it, and then its own')
})

t.test('ends all processes before the next holder starts, in a partition', async (t) => {
  const proxy = await FaultProxy.open(t, node.url)
  const holder = lock(t, 'partition --ttl 6s', stubborn, proxy.url)
  const pids = await pidsOf(holder)
  await waitFor(() => proxy.requests.filter(({ url }) => url.endsWith('/renew')).length > 2, 'renewals')
  t.strictSame(pids.filter(isRunning), pids)
  proxy.fault = silence
  proxy.freeze()
  t.strictSame(await survivors('partition', pids), [])
  proxy.fault = null
  matches(t, await holder.ended, { code: 76, stdout: /\nTERM\n$/, stderr: containing('lost the lock, stopping sh') })
})

for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
  t.test(`ends all processes before the next holder starts, after ${signal}`, async (t) => {
    const holder = lock(t, `${signal} --ttl 6s`, stubborn)
    const pids = await pidsOf(holder)
    holder.child.kill(signal)
    t.strictSame(await survivors(signal, pids), [])
    holder.child.kill('SIGCONT')
    t.equal((await holder.ended).code, signal === 'SIGSTOP' ? 76 : null)
  })
}

t.test('ends the program of a holder that is stopped before it knows the process id', async (t) => {
  const preload = join(tempDir(t), 'stop.cjs')
  writeFileSync(preload, `const processes = require('node:child_process'), { spawn } = processes
    processes.spawn = (...args) => {
      const child = spawn(...args)
      if (args[0] === 'sh') process.kill(process.pid, 'SIGSTOP')
      return child
    }
    require('node:module').syncBuiltinESMExports()`)
  const words = ['lock', 'acme/settings', 'early', '--ttl', '6s', '--', 'sh', '-c', stubborn]
  const holder = start(t, words, { ...settings, NODE_OPTIONS: `--require ${preload}` })
  t.strictSame(await survivors('early', await pidsOf(holder)), [])
  holder.child.kill('SIGCONT')
  t.equal((await holder.ended).code, 76)
})

t.test('ends the processes that the program leaves behind before the release', async (t) => {
  const fifo = join(tempDir(t), 'fifo')
  const holder = lock(t, 'leftover', `mkfifo ${fifo}; timeout 600 sh -c 'echo pids $PPID $$; echo > ${fifo}; exec sleep 600' & read line < ${fifo}`)
  t.strictSame(await survivors('leftover', await pidsOf(holder)), [])
  t.equal((await holder.ended).code, 0)
})

t.test('stops the program if its lease is revoked', async (t) => {
  const holder = lock(t, 'revoked --ttl 10m', 'trap "echo TERM; exit" TERM; echo started; sleep 600 & wait')
  await holder.waitForOutput(/started/)
  await node.delete(`/leases/${(await keysOf('revoked'))[0]!.lease}`)
  matches(t, await holder.ended, { code: 76, stdout: 'started\nTERM\n', stderr: /lost the lock, .* The lease \w+ was revoked\./ })
})

t.test('ends all processes before the next holder starts, after the key is deleted', async (t) => {
  const holder = lock(t, 'deleted', stubborn)
  const pids = await pidsOf(holder)
  await client.delete('settings', (await keysOf('deleted'))[0]!.key)
  t.strictSame(await survivors('deleted', pids), [])
  matches(t, await holder.ended, { code: 76, stderr: /lost the lock, .* The key deleted\/\w+ was deleted\./ })
})

t.test('ends the program of a stopped holder before another tenant with its name has one', async (t) => {
  for (const name of ['live', 'next']) {
    await node.post('/tenants', { name })
    await node.post(`/tenants/${name}/collections`, { name: 'jobs' })
  }
  const holder = start(t, ['lock', 'live/jobs', 'swap', '--ttl', '6s', '--', 'sh', '-c', stubborn], settings)
  const pids = await pidsOf(holder)
  holder.child.kill('SIGSTOP')
  await node.put('/tenants/live', { name: 'previous' })
  await node.put('/tenants/next', { name: 'live' })
  const next = await new Client({ url: node.url, tenant: 'live' }).lock('jobs', 'swap')
  t.strictSame(pids.filter(isRunning), [])
  holder.child.kill('SIGCONT')
  matches(t, await holder.ended, { code: 76, stderr: containing('This process was paused') })
  await next.release()
})

t.test('writes and deletes with --if-lock only while the lock is held', async (t) => {
  const saved = join(tempDir(t), 'variables')
  const changewell = `${process.execPath} ${program()}`
  const inside = await lock(t, 'fence --ttl 1m', `echo $CHANGEWELL_LOCK $CHANGEWELL_FENCING_TOKEN > ${saved}
    ${changewell} put acme/settings kept 12345678901234567890 --if-lock --if-revision 0 --ttl 1h -m why --tag job
    ${changewell} put acme/settings kept 2 --if-lock --if-revision 0; echo $?
    ${changewell} put acme/settings gone 3 --if-lock
    ${changewell} rm acme/settings gone --if-lock`).ended
  matches(t, inside, { code: 0, stdout: /^revision \d+\n1\n(revision \d+\n){2}$/, stderr: containing('is not at revision 0') })
  const [kept, , gone] = await node.newest(4)
  matches(t, kept, { key: 'kept', ttlSeconds: 3600, message: 'why', tags: ['job'] })
  matches(t, gone, { key: 'gone', type: 'delete' })

  const [path, token] = readFileSync(saved, 'utf8').trim().split(' ')
  const late = { ...settings, CHANGEWELL_LOCK: path!, CHANGEWELL_FENCING_TOKEN: token! }
  for (const words of ['put acme/settings kept 4 --if-lock', 'rm acme/settings kept --if-lock']) {
    matches(t, await run(t, words.split(' '), late), { code: 76, stderr: containing('no longer held') }, words)
  }
  // A comparison with the revision 0 would match a missing key.
  for (const environment of [settings, { ...late, CHANGEWELL_FENCING_TOKEN: '0' }]) {
    matches(t, await run(t, ['rm', 'acme/settings', 'kept', '--if-lock'], environment), { code: 2, stderr: containing('changewell lock') })
  }
  t.equal((await client.get('settings', 'kept'))!.text, '12345678901234567890')
})

t.test('names the cause if --if-lock refuses a write', async (t) => {
  await node.post('/tenants', { name: 'before' })
  await node.post('/tenants/before/collections', { name: 'jobs' })
  const held = await new Client({ url: node.url, tenant: 'before' }).lock('jobs', 'fence', { ttlSeconds: 600 })
  await node.put('/tenants/before', { name: 'after' })
  const variables = {
    ...settings,
    CHANGEWELL_LOCK: `/tenants/before/collections/jobs/keys/${encodeURIComponent(held.key)}`,
    CHANGEWELL_FENCING_TOKEN: String(held.token),
  }
  matches(t, await run(t, ['put', 'after/jobs', 'report', '1', '--if-lock'], variables),
    { code: 76, stderr: containing('Nothing was written. The tenant before was renamed to after.') })
  await held.release()
})

t.test('elects one candidate after the other, and follows the leader', async (t) => {
  const elect = (...words: string[]): RunningCommand => start(t, ['elect', 'acme/settings', 'leader', ...words], settings)
  const follower = elect('--follow')
  await follower.waitForOutput(/^\n$/)
  const first = elect('web-1:80', '--', 'sleep', '600')
  await follower.waitForOutput(/web-1/)
  const second = elect('--', 'sleep', '600')
  await hasKeys('leader', 2)
  const { token, lease } = (await client.election('settings', 'leader').leader())!
  t.strictSame(JSON.parse((await elect('--json').ended).stdout), { token, lease, value: 'web-1:80' })
  first.child.kill('SIGTERM')
  await follower.waitForOutput(/pid/)
  second.child.kill('SIGTERM')
  t.match(await follower.waitForOutput(/}\n\n/), new RegExp(`^\nweb-1:80\n{"host":".*","pid":${second.child.pid}}\n\n$`))
  matches(t, await elect('web-1', 'sleep').ended, { code: 2, stderr: containing('missing program') })
})

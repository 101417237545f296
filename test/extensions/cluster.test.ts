import { once } from 'node:events'
import { appendFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import t from 'tap'
import { startNode } from '../../app/start-node.ts'
import type { Plugin } from '../../plugins/extensions/interface.ts'
import { run } from '../app/command.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { connectionTo, envOf, example, named } from './support.ts'

// The first test only waits.
t.jobs = 2

t.test('names a plugin that never finishes its start', async (t) => {
  const env = envOf(t)
  const stuck: Plugin = async (app) => { await app.register((_inner, _options, _done) => {}) }
  await t.rejects(startNode({ env, plugins: [named('stuck', stuck)] }), /plugin stuck failed to start: timeout after 30000 ms/)
  await (await startNode({ env })).close()
})

t.test('forwards each change in order while leaders are killed', async (t) => {
  const received: number[] = []
  let requests = 0
  let isHolding = false
  const receiver = createServer(async (request, response) => {
    const change = await json(request).catch(() => null) as { revision: number } | null
    if (change === null || ++requests % 23 === 0) return response.writeHead(503).end()
    received.push(change.revision)
    return isHolding || response.end()
  }).listen(0, '127.0.0.1')
  t.teardown(() => receiver.close().closeAllConnections())
  await once(receiver, 'listening')
  const cluster = await Cluster.start(t, 3, {
    CHANGEWELL_PLUGINS: await example(t, 'forwarder.mjs'), FORWARD_URL: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
  })
  const written: number[] = []
  async function write (count: number): Promise<void> {
    for (let data = 0; data < count; data++) written.push((await cluster.up[0]!.write('POST', '/changes', { data })).body.revision as number)
  }
  for (let round = 0; round < 3; round++) {
    await write(10)
    // The leader dies after the receiver has a change, and before it stores its position.
    isHolding = true
    const before = received.length
    await write(5)
    await waitFor(() => received.length > before, 'a held request')
    const leader = await cluster.leader()
    await leader.kill()
    isHolding = false
    await write(5)
    await leader.start()
  }
  await write(1)
  await waitFor(() => received.includes(written.at(-1)!), 'the last change')
  t.strictSame([...new Set(received)], written)
  t.ok(received.length >= written.length + 3, 'repeats the held changes')
  await waitFor(async () => (
    /^forwarded_changes_total [1-9]/m.test(await (await fetch(`${(await cluster.leader()).url}/metrics`)).text())), 'the metric')
})

t.test('checks the writes of a follower, and reports different plugins', async (t) => {
  const owner = await example(t, 'owner.mjs')
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_PLUGINS: owner })
  const follower = (await cluster.followers())[0]!
  const status = async (...options: string[]) => run(t, ['status', '--url', (await cluster.leader()).url, ...options])
  async function restart (plugins: string): Promise<void> {
    await follower.kill()
    await follower.start({ CHANGEWELL_PLUGINS: plugins })
    await cluster.settled()
  }
  await follower.write('POST', '/tenants', { name: 't' })
  await follower.write('POST', '/tenants/t/collections', { name: 'c' })
  const send = connectionTo(t, follower.url)
  const put = async (key: string) => JSON.parse((await send(`/tenants/t/collections/c/keys/${key}`, 'PUT', '{"data":1}')).text)
  matches(t, [await put('a'), await put('tmp_a')], [{ revision: 3 }, { code: 'WRITE_REJECTED', plugin: 'owner' }])
  matches(t, await status(), { code: 0, stdout: /^(.*\towner\n){3}$/ })

  await restart('')
  matches(t, await status(), { code: 1, stdout: new RegExp(`different plugins: .*none on ${follower.name}`) })
  appendFileSync(owner, '// version 2\n')
  await restart(owner)
  matches(t, await status(), { code: 1, stdout: /different plugins: owner \(\w{8}\) on .*; owner \(\w{8}\) on/ })
  rmSync(owner)
  await waitFor(async () => /A restart would fail.*owner\.mjs/.test((await status()).stderr), 'the risk')
})

t.test('moves a task with the leadership', async (t) => {
  const running = new Set<string>()
  const task: Plugin = async ({ changewell: { env, whileLeader } }) => whileLeader(async (signal) => {
    running.add(env.CHANGEWELL_NODE_NAME!)
    await once(signal, 'abort')
    running.delete(env.CHANGEWELL_NODE_NAME!)
  })
  const first = await startNode({ env: envOf(t, { CHANGEWELL_NODE_NAME: 'a' }), plugins: [task] })
  t.teardown(first.close)
  const second = await startNode({ env: envOf(t, { CHANGEWELL_NODE_NAME: 'b', CHANGEWELL_JOIN: first.peerAddress }), plugins: [task] })
  t.teardown(second.close)
  await second.ready()
  for (const name of ['b', 'a']) {
    await waitFor(async () => (await run(t, ['member', 'lead', name, '--url', first.url])).code === 0, 'the transfer')
    await t.resolves(waitFor(() => [...running].join() === name, `the task to run only on ${name}`))
  }
})

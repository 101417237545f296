import { readdirSync } from 'node:fs'
import type { Consumer } from '../../model/consumer.ts'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { hasDataOf, startSharedNode, testClients } from './case.ts'
import { FaultProxy, hangUp } from './fault-proxy.ts'
import type { Replica, Status } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const rejectText = '"bad"'

async function write (changes: object[], fields = {}): Promise<{ revision: number, id: number }> {
  const { status, text, body } = await node.post('/imports', { changes, ...fields })
  if (status >= 300) throw new Error(text)
  return body
}

async function textsOf (replica: Replica): Promise<Record<string, string>> {
  return Object.fromEntries((await replica.dump()).map(({ key, text }) => [key, text]))
}

/** Waits until the replica rejects this revision or a later one. */
async function rejecting (replica: Replica, revision: number): Promise<Status> {
  await waitFor(async () => {
    const { problem } = await replica.status()
    return problem?.code === 'REJECTED' && Number(/\d+/.exec(problem.message)) >= revision
  }, `the rejection of revision ${revision}`, 60)
  return replica.status()
}

/** Waits until the tenant has a consumer in this state. */
async function consumerOf (tenant: string, state: Consumer['state']): Promise<Consumer> {
  let found: Consumer | undefined
  await waitFor(async () => {
    const consumers: Consumer[] = (await node.get(`/tenants/${encodeURIComponent(tenant)}/consumers`)).body.consumers
    found = consumers.find((consumer) => consumer.state === state)
    return found !== undefined
  }, `a consumer that is ${state}`)
  return found!
}

testClients('holds all changes back after a rejected write, until a state is valid', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, rejectText })
  const place = { tenant: tenant.name, collection: 'settings' }
  const bad = await write([{ ...place, key: 'host', data: 'db' }, { ...place, key: 'port', data: 'bad' }])
  const status = await rejecting(replica, bad.revision)
  matches(t, status, { state: 'stale', problem: { message: /^The program rejects revision \d+: settings\/port is invalid$/ } })
  t.ok(status.revision < bad.revision - 1)
  matches(t, await consumerOf(tenant.name, 'rejected'), {
    revision: status.revision, rejected: { reason: 'settings/port is invalid' },
  })

  await rejecting(replica, await tenant.put('brief', 1))
  await rejecting(replica, await tenant.delete('brief'))
  await rejecting(replica, await tenant.delete('first'))
  t.strictSame(await textsOf(replica), { first: '1' })
  t.strictSame(await replica.steps(), [])

  matches(t, await replica.reached(await tenant.put('port', 80)), { state: 'current', problem: null })
  await hasDataOf(t, replica, node.url, tenant.name)
  await consumerOf(tenant.name, 'current')
  const steps: string[][] = []
  await waitFor(async () => {
    for (const { changes } of await replica.steps()) steps.push(changes.map(({ type, key }) => `${type} ${key}`).sort())
    return steps.length > 0
  }, 'the step')
  t.strictSame(steps, [['delete first', 'put host', 'put port']])

  await replica.reached(await (await Tenant.create(node)).put('elsewhere', 1))
  t.equal((await replica.call('validated')).length, 6, 'validates the first copy and each write of its tenant once')
})

testClients('starts with the last accepted state, also during an outage', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t), rejectText }
  const first = await adapter.open(t, options)
  await first.reached(await tenant.put('first', 2))
  await tenant.put('first', 'bad')
  await rejecting(first, await tenant.put('second', 2))
  await first.close()

  proxy.fault = hangUp
  const offline = await adapter.open(t, options)
  t.strictSame(await textsOf(offline), { first: '2' })
  await offline.close()

  proxy.fault = null
  const online = await adapter.open(t, { ...options, waitForCurrentMs: 600_000, timeoutMs: 600_000 })
  matches(t, await online.status(), { state: 'stale', problem: { code: 'REJECTED' } })
  t.strictSame(await textsOf(online), { first: '2' })
  await online.reached(await tenant.put('first', 3))
  await online.close()

  proxy.fault = hangUp
  t.strictSame(await textsOf(await adapter.open(t, options)), { first: '3', second: '2' }, 'the file has the held changes')
})

testClients('misses no change if the connection ends during a rejection', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, rejectText })
  await tenant.put('port', 'bad')
  await rejecting(replica, await tenant.put('second', 2))
  proxy.disconnect()
  await rejecting(replica, await tenant.put('third', 3))
  await replica.reached(await tenant.delete('port'))
  await hasDataOf(t, replica, node.url, tenant.name)
})

testClients('keeps its state if it rejects a copy that it has loaded again', async (t, adapter) => {
  const parent = await Tenant.create(node)
  await parent.put('port', 'bad')
  const child = new Tenant(node, `${parent.name}/child`)
  await write([{ type: 'tenant-create', tenant: child.name }, { type: 'collection-create', tenant: child.name, collection: 'settings' }])
  await child.put('own', 1)
  const replica = await adapter.open(t, { urls: [node.url], tenant: child.name, inherit: true, rejectText })
  const shared = await write([{ type: 'collection-update', tenant: parent.name, collection: 'settings', shared: true }])
  await rejecting(replica, shared.revision)
  t.equal((await consumerOf(child.name, 'rejected')).revision, 0)
  await rejecting(replica, await child.delete('own'))
  t.strictSame(await textsOf(replica), { own: '1' })
  await replica.reached(await child.put('port', 80))
  t.strictSame(await textsOf(replica), { first: '1', port: '80' })
})

testClients('fails to open without an accepted state, and is listed as failed', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  await tenant.put('port', 'bad')
  const folder = tempDir(t)
  await t.rejects(adapter.open(t, { urls: [node.url], tenant: tenant.name, folder, rejectText }), {
    code: 'REJECTED', message: /settings\/port is invalid/,
  })
  matches(t, await consumerOf(tenant.name, 'failed'), { revision: 0, rejected: { reason: 'settings/port is invalid' } })
  t.strictSame(readdirSync(folder), [])
})

testClients('does not use a stored copy that the program rejects', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  await tenant.put('first', 'bad')
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t) }
  await (await adapter.open(t, options)).close()

  proxy.fault = hangUp
  await t.rejects(adapter.open(t, { ...options, rejectText, timeoutMs: 5000 }), {
    message: /The program rejects the stored copy: settings\/first is invalid/,
  })
  t.equal(readdirSync(options.folder).length, 1, 'an earlier version of the program can still use the file')
  await tenant.put('first', 2)
  proxy.fault = null
  t.strictSame(await textsOf(await adapter.open(t, { ...options, rejectText })), { first: '2' })
})

testClients('aborts a rollout that it rejects, and confirms the next one', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const ring = `${tenant.name}/canary`
  await write([{ type: 'tenant-create', tenant: ring, ring: true }])
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, rings: 'canary=100', rejectText })
  async function rollOut (data: unknown, state: string): Promise<{ reason?: string }> {
    await consumerOf(ring, 'current')
    const change = { tenant: tenant.name, collection: 'settings', key: 'first', data }
    const { id } = await write([change], { stages: [{ ring: 'canary', seconds: 0 }] })
    await waitFor(async () => (await node.get(`/proposals/${id}`)).body.state === state, `the state ${state}`, 60)
    return (await node.get(`/proposals/${id}`)).body
  }
  t.match((await rollOut('bad', 'aborted')).reason, /rejects revision \d+: settings\/first is invalid$/)
  await rollOut(2, 'applied')
  t.strictSame(await textsOf(replica), { first: '2' })
  t.strictSame((await replica.steps()).flatMap(({ changes }) => changes).filter(({ text }) => text === rejectText), [])
})

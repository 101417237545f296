import { readFileSync } from 'node:fs'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { startSharedNode, testClients } from './case.ts'
import type { OpenOptions, Replica } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
await waitFor(() => node.app.database.clusterVersion >= 3, 'cluster version 3')
const offline = `http://127.0.0.1:${await freePort()}`
const vectors = JSON.parse(readFileSync(new URL('rings.json', import.meta.url), 'utf8')) as {
  choices: Array<{ host: string, list: string, ring: string | null }>
  invalid: Array<{ list: string, error: string }>
}

async function createRing (parent: Tenant, segment: string, ring = true): Promise<Tenant> {
  const name = `${parent.name}/${segment}`
  await node.post('/tenants', { name, ring })
  return new Tenant(node, name)
}

/** The host is in the ring `canary`. */
function optionsOf ({ name }: Tenant): OpenOptions {
  return { urls: [node.url], tenant: name, rings: 'canary=15,early=40', consumer: { name: 'web', instance: 'web-2' } }
}

async function textsOf (replica: Replica): Promise<string[]> {
  return (await replica.steps()).flatMap(({ changes }) => changes.map(({ text = 'deleted' }) => text))
}

testClients('picks the rings of the test vectors, and rejects invalid lists', async (t, adapter) => {
  const parent = await Tenant.create(node)
  for (const name of ['canary', 'early']) await (await createRing(parent, name)).put('first', name)
  for (const { host, list, ring } of vectors.choices) {
    const replica = await adapter.open(t, { ...optionsOf(parent), rings: list, consumer: { name: 'web', instance: host } })
    const name = ring && `${parent.name}/${ring}`
    t.equal(await replica.call('ring'), name, `${host} with ${list}`)
    matches(t, await replica.dump(), [{ key: 'first', from: name ?? parent.name }])
  }
  for (const { list, error } of vectors.invalid) {
    await t.rejects(adapter.open(t, { ...optionsOf(parent), rings: list }), { message: new RegExp(error) }, list)
  }
})

testClients('fails only if its own ring is missing or is a plain child', async (t, adapter) => {
  const parent = await Tenant.create(node)
  await t.rejects(adapter.open(t, optionsOf(parent)), { code: 'RING_NOT_FOUND', message: /canary does not exist.* --ring/ })
  await createRing(parent, 'canary', false)
  await t.rejects(adapter.open(t, optionsOf(parent)), { code: 'RING_NOT_FOUND', message: /canary is not a ring/ })
  const other = await adapter.open(t, { ...optionsOf(parent), consumer: { name: 'web', instance: 'web-1' } })
  matches(t, await other.dump(), [{ key: 'first' }])
})

testClients('writes to the parent, and never shows the old value after an override', async (t, adapter, { onlyReads }) => {
  const parent = await Tenant.create(node)
  const ring = await createRing(parent, 'canary')
  const replica = await adapter.open(t, optionsOf(parent))
  await replica.reached(await ring.put('first', 2))
  const place = { collection: 'settings', key: 'first' }
  await node.post('/changes', { changes: [{ type: 'delete', tenant: ring.name, ...place }, { tenant: parent.name, ...place, data: 2 }] })
  const revision = onlyReads
    ? await parent.put('own', 3)
    : (await replica.call('put', { collection: 'settings', key: 'own', text: '3' })).revision
  await replica.reached(revision)
  matches(t, await replica.dump(), [{ key: 'first', from: parent.name }, { key: 'own', from: parent.name }])
  t.strictSame([...new Set(await textsOf(replica))], ['2', '3'])
})

testClients('reads the parent while its ring is deleted', async (t, adapter) => {
  const parent = await Tenant.create(node)
  const ring = await createRing(parent, 'canary')
  await ring.put('first', 2)
  const options = { ...optionsOf(parent), folder: tempDir(t), waitForCurrentMs: 60_000 }
  const replica = await adapter.open(t, options)
  await node.delete(`/tenants/${encodeURIComponent(ring.name)}?recursive=true`)
  await waitFor(async () => (await replica.dump())[0]?.from === parent.name, 'the values of the parent', 60)
  t.strictSame(await textsOf(replica), ['1'], 'the key never disappears')
  await replica.close()
  const restarted = await adapter.open(t, options)
  matches(t, await restarted.status(), { state: 'current' })
  await restarted.close()

  await (await createRing(parent, 'canary')).put('first', 3)
  matches(t, await (await adapter.open(t, options)).dump(), [{ key: 'first', text: '3' }])
})

testClients('starts during an outage only with the copy of its own ring', async (t, adapter) => {
  const parent = await Tenant.create(node)
  await (await createRing(parent, 'canary')).put('first', 2)
  const options = { ...optionsOf(parent), folder: tempDir(t) }
  await (await adapter.open(t, options)).close()
  matches(t, await (await adapter.open(t, { ...options, urls: [offline] })).dump(), [{ key: 'first', text: '2' }])
  for (const rings of ['canary=5', 'canary=5,early=40']) {
    await t.rejects(adapter.open(t, { ...options, urls: [offline], rings, timeoutMs: 200 }), { code: 'UNREACHABLE' })
  }
})

import { join } from 'node:path'
import { test } from 'tap'
import { versionRefusal } from '../../model/cluster-version.ts'
import { readCatalog } from '../../storage/read/catalog.ts'
import { rebuild } from '../../storage/salvage/rebuild.ts'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startHook } from '../webhooks/hook.ts'

const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
const keyOf = (tenant: string, collection = 'env'): string => `${pathOf(tenant)}/collections/${collection}/keys/DB`

test('rings', async (t) => {
  const node = await startNode(t)
  await waitFor(() => node.app.database.clusterVersion >= 3, 'cluster version 3')
  const command = commandsOf(t, node)
  const isRing = async (tenant: string): Promise<unknown> => (await node.get(pathOf(tenant))).body.ring

  /** Creates a tenant with an unshared key, a ring, and a ring and a plain child in the ring. */
  async function createFamily (top: string): Promise<number> {
    const changes = [
      { type: 'tenant-create', tenant: top },
      { type: 'collection-create', tenant: top, collection: 'env' },
      { tenant: top, collection: 'env', key: 'DB', data: 'db.internal' },
      { type: 'tenant-create', tenant: `${top}/canary`, ring: true },
      { type: 'tenant-create', tenant: `${top}/canary/first`, ring: true },
      { type: 'tenant-create', tenant: `${top}/canary/plain`, ring: false },
    ]
    return (await node.post('/imports', { changes })).body.revision
  }

  await t.test('creates a ring below a parent, in cluster version 3', async (t) => {
    await node.post('/tenants', { name: 'a' })
    matches(t, await command('tenants', 'create', 'a/x', '--ring'), { code: 0 })
    matches(t, await node.post('/tenants', { name: 'a/y', ring: true }), { status: 201, body: { ring: true } })
    matches(t, await node.put(pathOf('a/y'), { name: 'a/z' }), { status: 200, body: { ring: true } })
    matches(t, (await node.get('/tenants')).body.tenants, [{ ring: undefined }, { ring: true }, { name: 'a/z', ring: true }])
    matches(t, await node.post('/tenants', { name: 'top', ring: true }), { status: 400, body: { field: '/ring' } })
    const changes = [{ type: 'tenant-create', tenant: 'top', ring: true }]
    matches(t, await node.post('/imports', { changes }), { status: 400, body: { field: '/changes/0/ring' } })
    const then = [{ type: 'tenant-create', tenant: 'a/b', ring: true } as const]
    t.equal(versionRefusal({ kind: 'write', compare: [], then }, 2)?.code, 'CLUSTER_VERSION_TOO_LOW')
  })

  await t.test('shows unshared collections only to rings', async (t) => {
    await createFamily('b')
    const reads = await Promise.all(['b/canary', 'b/canary/first', 'b/canary/plain'].map((name) => node.get(`${keyOf(name)}?inherit=true`)))
    t.strictSame(reads.map(({ body }) => body.data ?? body.code), ['db.internal', 'db.internal', 'COLLECTION_NOT_FOUND'])
    const { revision } = (await node.put(keyOf('b'), { data: 'new' })).body
    const { changes } = (await node.get(`${pathOf('b/canary')}/history?inherit=true&own=false`)).body
    matches(t, changes, [{ revision, from: 'b', data: 'new', before: 'db.internal' }])
  })

  await t.test('needs no rebuild for new collections, overrides and sharing', async (t) => {
    const since = await createFamily('c')
    const place = { collection: 'later', key: 'DB' }
    await node.post(`${pathOf('c')}/collections`, { name: 'later' })
    await node.put(keyOf('c', 'later'), { data: 1 })
    await node.put(keyOf('c/canary', 'later'), { data: 2 })
    await node.post('/changes', { changes: [{ tenant: 'c', ...place, data: 2 }, { type: 'delete', tenant: 'c/canary', ...place }] })
    await node.put(`${pathOf('c')}/collections/later/sharing`, undefined)
    for (const tenant of ['c/canary', 'c/canary/first']) {
      const { body } = await node.get(`/changes?tenant=${tenant}&inherit=true&since=${since}`)
      const puts = [{ data: 1, from: 'c' }, { data: 2, from: 'c/canary' }, { type: 'put', data: 2, from: 'c' }]
      matches(t, body, { atEnd: true, changes: [{ type: 'collection-create', collection: 'later' }, ...puts] })
    }
  })

  await t.test('includes rings in the reach of a key, but not in the losses of unshare', async (t) => {
    await createFamily('d')
    const reach = async (): Promise<object> => (await node.post(`${pathOf('d')}/collections/env/reach`, { keys: ['DB'] })).body
    matches(t, await reach(), { shared: false, keys: [{ reaches: ['d/canary', 'd/canary/first'], ringsCount: 2 }] })
    matches(t, await command('put', 'd/env', 'DB', '1', '--dry-run'), { stdout: containing('is inherited by rings and reaches 2 tenants') })
    await node.put(`${pathOf('d')}/collections/env/sharing`, undefined)
    matches(t, await command('collections', 'unshare', 'd/env', '--dry-run'), { stdout: containing('1 tenant: d/canary/plain\n') })
    await node.put(keyOf('d/canary'), { data: 'own' })
    matches(t, await reach(), { keys: [{ reaches: ['d/canary/plain'], overriddenBy: ['d/canary'], rings: undefined }] })
  })

  await t.test('calls the hook of a ring for an unshared key of its parent', async (t) => {
    await createFamily('e')
    const hook = await startHook(t)
    const webhooks = ['canary', 'canary/plain'].map((name, at) => ({ name: `hook-${at}`, url: hook.url, tenant: `e/${name}`, inherit: true }))
    await node.put('/cluster/settings', { webhooks })
    await node.put(keyOf('e'), { data: 1 })
    t.strictSame(hook.calls.map(({ body }) => body.hook), ['hook-0'])
    await node.put('/cluster/settings', { webhooks: [] })
  })

  await t.test('restores a deleted ring with undo and revert', async (t) => {
    const revision = await createFamily('f')
    const remove = async (): Promise<number> => (await node.delete(`${pathOf('f/canary')}?recursive=true`)).body.revision
    const flags = (): Promise<unknown[]> => Promise.all(['f/canary', 'f/canary/first', 'f/canary/plain'].map(isRing))
    matches(t, await node.post(`/changes/${await remove()}/undo`, {}), { status: 200 })
    t.strictSame(await flags(), [true, true, undefined])
    await remove()
    matches(t, await node.post(`${pathOf('f')}/revert`, { revision }), { status: 200 })
    t.strictSame(await flags(), [true, true, undefined])

    const deleted = (await node.delete(pathOf('f/canary/first'))).body.revision
    await node.post('/tenants', { name: 'f/canary/first' })
    matches(t, await node.post(`/changes/${deleted}/undo`, {}), { status: 409 }, 'a plain child does not restore a ring')
  })

  await t.test('keeps rings in a dump, and refuses a folder that disagrees', async (t) => {
    await createFamily('g')
    const [file, folder] = [join(tempDir(t), 'dump'), join(tempDir(t), 'tree')]
    matches(t, await command('dump', file, '--tenant', 'g'), { code: 0 })
    matches(t, await command('export', 'g', folder, '--tree'), { code: 0 })
    await node.delete(`${pathOf('g')}?recursive=true`)
    matches(t, await command('load', file), { code: 0 })
    t.strictSame([await isRing('g/canary'), await isRing('g/canary/plain')], [true, undefined])
    await node.delete(pathOf('g/canary/first'))
    await node.post('/tenants', { name: 'g/canary/first' })
    matches(t, await command('apply', folder, 'g'), { code: 1, stderr: containing('g/canary/first is a ring in the folder, but not') })
  })

  await t.test('keeps rings in a salvaged database', async (t) => {
    await node.app.database.waitForWrites()
    const copy = new MemoryStore()
    await rebuild(node.app.database.store, copy, () => {})
    const catalog = await readCatalog(copy)
    t.strictSame(['a', 'a/x', 'a/z'].map((name) => catalog.tenant(name)!.ring), [undefined, true, true])
  })
})

import { test } from 'tap'
import { versionRefusal } from '../../model/cluster-version.ts'
import type { CommandDraft } from '../../model/types.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { refuse, startHook } from './hook.ts'

const collection = '/tenants/acme/collections/settings'

test('hooks for inherited changes', async (t) => {
  const node = await startNodeWithCollection(t)
  for (const name of ['acme/production', 'acme/dev']) await node.post('/tenants', { name })
  const [hook, plain] = [await startHook(t), await startHook(t)]
  const tenant = 'acme/production'
  await node.put('/cluster/settings', {
    webhooks: [{ name: 'freeze', url: hook.url, tenant, inherit: true }, { name: 'plain', url: plain.url, tenant }],
  })

  await t.test('calls a hook for the sharing and for shared keys, if it asks for them', async (t) => {
    await node.put(`${keysPath}/private`, { data: 1 })
    await node.put(`${collection}/sharing`, undefined)
    await node.post('/changes', { tenant: '1', collection: 'settings', key: 'k', data: 2 })
    await node.post('/changes', { tenant: 'acme', collection: 'settings', data: 'event' })
    await node.put('/tenants/acme%2Fdev/collections/settings/keys/k', { data: 3 })
    await node.delete(`${keysPath}/k`)
    await node.delete(`${collection}/sharing`)
    await node.put(`${keysPath}/private`, { data: 4 })
    t.strictSame(hook.calls.flatMap(({ body }) => body.then.map(({ type, data }) => [type, data])), [
      ['collection-update', { shared: true }], ['put', 2], ['delete', undefined], ['collection-update', { shared: false }],
    ])
    t.equal(plain.calls.length, 0)
  })

  await t.test('calls the hook if the sharing starts while a write waits', async (t) => {
    const shows = (member: string) => waitFor(async () => (await node.get('/locks')).body[member] === 1, `a write in ${member}`)
    const release = stallDisk(t)
    const sharing = node.put(`${collection}/sharing`, undefined)
    await shows('held')
    hook.answer = refuse('frozen')
    const late = node.put(`${keysPath}/k`, { data: 5 })
    await shows('waiting')
    release()
    t.equal((await sharing).status, 200)
    matches(t, await late, { status: 422, body: { code: 'WRITE_REJECTED', hook: 'freeze' } })
    matches(t, await node.delete(`${collection}?recursive=true`), { status: 422, body: { code: 'WRITE_REJECTED' } })
  })

  await t.test('needs a tenant and cluster version 3', async (t) => {
    const rejected = await node.put('/cluster/settings', { webhooks: [{ name: 'all', url: hook.url, inherit: true }] })
    matches(t, rejected, { body: { code: 'INVALID_FIELD', field: '/webhooks/0/inherit' } })
    const codes = node.app.database.settings.webhooks.map((one) => (
      versionRefusal({ kind: 'settings', settings: { webhooks: [one] } } as CommandDraft, 2)?.code))
    t.strictSame(codes, ['CLUSTER_VERSION_TOO_LOW', undefined])
  })
})

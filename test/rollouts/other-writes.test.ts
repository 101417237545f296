/* Other writes to a tenant and its rings during a rollout. None of them may leave an override behind. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { pathOf, Service } from './service.ts'

const node = await startNode(t)
const folder = tempDir(t)
const lostOverride = 'another write has replaced or deleted an override'

const rename = (tenant: string, name: string) => node.put(pathOf(tenant), { name })
const remove = (tenant: string, path = '') => node.delete(`${pathOf(tenant)}${path}?recursive=true`)

async function changewell (...args: string[]): Promise<void> {
  const { code, stderr } = await run(t, args, { CHANGEWELL_URL: node.url, HOME: folder })
  assert.equal(code, 0, stderr)
}

async function assertAborted (t: Test, service: Service, reason: string, values: object = { parent: 'old' }, top?: string) {
  await service.event('aborted', reason)
  t.strictSame(await service.values(top), values)
  t.equal(service.node.app.database.leases.byId.has(service.record.rollout!.lease), false)
}

/** The last write succeeds only if the conditions and the overrides of the rollout are intact. */
async function assertContinues (t: Test, service: Service): Promise<void> {
  t.strictSame(await service.values(), { parent: 'old', canary: 'new' })
  await service.post(`/rollouts/${service.id}/finish`)
  t.strictSame(await service.values(), { parent: 'new' })
}

for (const place of ['tenant', 'canary', 'early'] as const) {
  t.test(`aborts after a rename: ${place}`, async (t) => {
    const service = await Service.baking(node)
    const name = `${service[place]}-renamed`
    assert.equal((await rename(service[place], name)).status, 200)
    await assertAborted(t, service, `${service[place]} was renamed`, { parent: 'old' }, place === 'tenant' ? name : undefined)
  })

  t.test(`aborts after a deletion, whose undo restores no override: ${place}`, async (t) => {
    const service = await Service.baking(node)
    const revision = await node.revision() + 1
    await remove(service[place])
    await service.event('aborted', `${service[place]} was deleted`)
    await service.post(`/changes/${revision}/undo`)
    await assertAborted(t, service, 'was deleted')
  })
}

const writesToOverride: Record<string, (service: Service) => Promise<unknown>> = {
  replaced: (service) => service.put(service.canary, 'mine'),
  deleted: ({ canary }) => node.delete(`${pathOf(canary)}/collections/env/keys/MODE`),
  'deleted with its collection': ({ canary }) => remove(canary, '/collections/env'),
  'deleted with its lease': ({ record }) => node.delete(`/leases/${record.rollout!.lease}`),
  'deleted by a revert to before its collection': ({ canary, before }) => node.post(`${pathOf(canary)}/revert`, { revision: before }),
}

for (const [name, write] of Object.entries(writesToOverride)) {
  t.test(`aborts if an override is ${name}, and an undo does not restore it`, async (t) => {
    const service = await Service.baking(node)
    const revision = await node.revision() + 1
    await write(service)
    await assertAborted(t, service, lostOverride, { parent: 'old', ...name === 'replaced' && { canary: 'mine' } })
    await service.post(`/changes/${revision}/undo`)
    t.strictSame(await service.values(), { parent: 'old' })
  })
}

t.test('aborts a paused rollout after a direct write', async (t) => {
  const service = await Service.baking(node)
  await service.post(`/rollouts/${service.id}/pause`)
  const revision = await service.put(service.tenant, 'emergency')
  await assertAborted(t, service, `has changed at revision ${revision}`, { parent: 'emergency' })
  t.match((await node.post(`/changes/${revision + 1}/undo`, {})).text, 'is the abort of a rollout')
})

t.test('refuses a second rollout of a staged key', async (t) => {
  const service = await Service.baking(node)
  await t.rejects(service.start(), /ROLLOUT_CONFLICT/)
  await assertContinues(t, service)
})

t.test('continues after reverts that leave its key alone', async (t) => {
  const service = await Service.create(node)
  await service.post(`${pathOf(service.canary)}/collections`, { name: 'env' })
  await service.start()
  await service.confirm('canary')
  for (const tenant of [service.tenant, service.canary]) {
    await service.put(tenant, 'other', 'OTHER')
    await service.post(`${pathOf(tenant)}/revert`, { revision: service.before })
  }
  await assertContinues(t, service)
})

t.test('aborts after a revert of its key, and a revert to the stage restores no override', async (t) => {
  const service = await Service.baking(node)
  const revision = await node.revision()
  await service.post(`${pathOf(service.tenant)}/revert`, { revision: service.before - 1 })
  await assertAborted(t, service, 'has changed', { parent: 'older' })
  for (const tenant of [service.tenant, service.canary]) await service.post(`${pathOf(tenant)}/revert`, { revision })
  t.strictSame(await service.values(), { parent: 'old' })
})

t.test('apply leaves the overrides alone, unless its folder contradicts the rollout', async (t) => {
  const service = await Service.create(node)
  const [before, during] = [join(folder, 'before'), join(folder, 'during')]
  await changewell('export', service.tenant, before, '--tree')
  await service.start()
  await service.confirm('canary')
  await changewell('export', service.tenant, during, '--tree', '--format', 'json')
  writeFileSync(join(during, 'env.json'), '{"MODE":"new"}')
  await changewell('apply', during, service.tenant, '--delete', '--yes')
  t.strictSame(await service.values(), { parent: 'old', canary: 'new' })
  await changewell('apply', before, service.tenant, '--delete', '--yes')
  await assertAborted(t, service, 'contradicts', { parent: 'old' })
})

t.test('apply aborts a rollout if it writes another value to its key', async (t) => {
  const service = await Service.create(node)
  const path = join(folder, 'other')
  await service.start()
  await service.confirm('canary')
  await changewell('export', service.tenant, path, '--tree', '--format', 'json')
  writeFileSync(join(path, 'env.json'), '{"MODE":"applied"}')
  await changewell('apply', path, service.tenant, '--delete', '--yes')
  await assertAborted(t, service, 'contradicts', { parent: 'applied' })
})

t.test('restore --tenant leaves the overrides alone, and restores none', async (t) => {
  const service = await Service.create(node)
  const [before, during] = [join(folder, 'before.backup'), join(folder, 'during.backup')]
  await changewell('backup', before)
  await service.start()
  await service.confirm('canary')
  await changewell('backup', during)
  await changewell('restore', before, '--tenant', service.tenant, '--delete')
  await assertContinues(t, service)
  await changewell('restore', during, '--tenant', service.tenant, '--delete')
  t.strictSame(await service.values(), { parent: 'old' })
})

/** Moves a service to a new node, which starts from a backup. */
async function restore (service: Service, ...options: string[]): Promise<void> {
  const dataDir = join(folder, service.tenant)
  await changewell('backup', `${dataDir}.backup`, ...options)
  await changewell('restore', `${dataDir}.backup`, '--data-dir', dataDir)
  service.node = await startNode(t, { dataDir })
}

t.test('waits for a person in a restored cluster', async (t) => {
  const service = await Service.baking(node)
  await restore(service)
  t.equal((await service.event('paused', 'the cluster was restored')).pauseCause, 'restored')
  t.strictSame(await service.values(), { parent: 'old', canary: 'new' })
  await service.post(`/rollouts/${service.id}/resume`)
  t.equal((await service.event('paused', 'has just restarted')).pauseCause, 'incomplete-list')
  await service.post(`/rollouts/${service.id}/abort`)
  await assertAborted(t, service, '')
})

t.test('deletes the overrides in a cluster from the backup of one tenant', async (t) => {
  const service = await Service.baking(node)
  await restore(service, '--tenant', service.tenant)
  await waitFor(async () => !('canary' in await service.values()), 'the deletion of the override')
  t.strictSame(await service.values(), { parent: 'old' })
})

for (const [action, parent] of [['finish', 'new'], ['abort', 'old']]) {
  t.test(`skips a ring with an earlier override, which stays after ${action}`, async (t) => {
    const service = await Service.create(node)
    await service.put(service.canary, 'pinned')
    await service.start()
    await service.event('stage-started', 'early')
    await service.post(`/rollouts/${service.id}/${action}`)
    t.strictSame(await service.values(), { parent, canary: 'pinned' })
  })
}

t.test('adds one write to the history of the collection, which one undo takes back', async (t) => {
  const service = await Service.baking(node, { seconds: 0 })
  await service.confirm('early')
  await service.event('finished')
  const { changes } = (await node.get(`${pathOf(service.tenant)}/history?collection=env`)).body
  const added = changes.filter(({ revision }: { revision: number }) => revision > service.before)
  matches(t, added, [{ tenant: service.tenant, data: 'new', rollout: service.id }])
  await service.post(`/changes/${added[0].revision}/undo`)
  t.strictSame(await service.values(), { parent: 'old' })
})

t.test('aborts if the collection of a new key is deleted', async (t) => {
  const service = await Service.create(node)
  await node.delete(`${pathOf(service.tenant)}/collections/env/keys/MODE`)
  await service.start()
  await service.confirm('canary')
  await remove(service.tenant, '/collections/env')
  await assertAborted(t, service, '/env no longer exists', {})
})

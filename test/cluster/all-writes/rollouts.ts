/* Scenarios with consumers. Each has a rollout under way during all faults. */
import type { Replica, Validate } from '../../../clients/node/src/index.ts'
import { pass, refuse, startHook } from '../../webhooks/hook.ts'
import { emergency, pathOf, type Scenario, type Team } from './team.ts'

/** This stage lasts longer than the test. */
const endless = [{ ring: '5%', seconds: 3600 }]

const rejectNewValue: Validate = (view) => {
  if (view.collection('env').get('MODE') === 'new') throw new Error('unsupported mode')
}

async function createRings (team: Team, ...names: string[]): Promise<void> {
  await team.import(names.map((name) => ({ type: 'tenant-create', tenant: `${team.tenant}/${name}`, ring: true })))
}

/** Returns a rollout that its canary confirms. The other consumer will reject the last write. */
async function startHarmfulRollout (team: Team): Promise<number> {
  await team.open(team.web)
  await team.open(team.web, { validate: rejectNewValue, consumer: { trials: false } })
  const id = await team.roll('MODE', endless)
  await team.until(id, 'stage-confirmed')
  return id
}

/**
 * Rejects the values of two rollouts together, so the cluster cannot tell which one is bad. It confirms a single one
 * only after both were withdrawn. Otherwise, the rejection could end before the leader has looked at the other rollout.
 */
function rejectBoth (replica: Replica): void {
  let hasRejected = false
  let areBothWithdrawn = false
  replica.confirm(replica.status.revision)
  replica.on('change', ({ revision }) => {
    const count = ['A', 'B'].filter((key) => replica.collection('env').get(key) === 'new').length
    if (count === 2) {
      hasRejected = true
      replica.reject(revision, 'too many changes')
    }
    if (count === 0 && hasRejected) areBothWithdrawn = true
    if (count === 0 || (count === 1 && areBothWithdrawn)) replica.confirm(revision)
  })
}

export const rollouts = {
  async * rings (team) {
    const { site, tenant } = team
    await createRings(team, 'idle', 'canary', 'early')
    for (const ring of ['canary', 'early']) await team.open(`${tenant}/${ring}`)
    const stages = [{ ring: 'idle', seconds: 0 }, { ring: 'canary', seconds: 0, check: 'gate' }, { ring: 'early', seconds: 0 }]
    const id = await team.propose([team.put('MODE', 'new')], { stages })
    await team.approve(id)
    await team.until(id, 'stage-confirmed')
    await site.send('POST', `/rollouts/${id}/pause`, {})
    yield
    site.healthyTenants.add(tenant)
    await site.send('POST', `/rollouts/${id}/resume`, {})
    await team.until(id, ({ state, verdict }) => state === 'applied' && verdict?.result === 'good')
  },

  async * trials (team) {
    const { site, tenant, web, api } = team
    for (const service of [web, web, web, api, api]) await team.open(service)
    await site.send('PUT', `${pathOf(tenant)}/protection`, { stages: [{ ring: '25%', seconds: 0, check: 'gate' }] })
    await site.send('PUT', `${pathOf(web)}/protection`, { stages: [{ ring: '50%', seconds: 0 }] })
    const { id } = await team.import([team.put('MODE', 'new')], { rollout: true })
    await team.until(id, 'stage-confirmed')
    await site.send('PUT', `${pathOf(web)}/freeze`, { reason: 'Incident' })
    yield
    site.healthyTenants.add(tenant)
    await site.send('DELETE', `${pathOf(web)}/freeze`)
    await team.until(id, 'finished')
  },

  // The step that ends the pause stores the time for which the rollout has waited.
  async * wait (team) {
    await team.open(team.web)
    const id = await team.roll('MODE', [{ ring: '1%', seconds: 0, check: 'gate' }, ...endless])
    await team.until(id, 'paused')
    team.site.healthyTenants.add(team.tenant)
    await team.until(id, 'resumed')
    yield
  },

  async * undo (team) {
    const id = await startHarmfulRollout(team)
    yield
    await team.site.send('POST', `/rollouts/${id}/finish`, {})
    await team.until(id, 'undone')
  },

  async * requests (team) {
    await team.open(team.web, { consumer: { requests: () => ({ total: 0, failed: 0, refused: 0, slow: 0 }) } })
    const { id } = await team.import([team.put('MODE', 'new')], { stages: endless, expect: ['refused'] })
    yield
    await team.until(id, ({ requests }) => requests !== undefined)
    await team.site.send('POST', `/rollouts/${id}/finish`, {})
  },

  async * refusedUndo (team) {
    const { site, tenant } = team
    const hook = await startHook(site.t, (response, call) => {
      const isUndo = call.body.then.some(({ data }) => data === 'old')
      return isUndo ? refuse('no way back')(response, call) : pass(response)
    })
    const webhooks = [{ name: 'undo', url: hook.url, tenant, inherit: true, timeoutMs: 60_000 }]
    await site.send('PUT', '/cluster/settings', { webhooks })
    const id = await startHarmfulRollout(team)
    yield
    await site.send('POST', `/rollouts/${id}/finish`, {})
    await team.until(id, 'unconfirmed')
  },

  async * aborts (team) {
    const { site, tenant, web } = team
    await createRings(team, 'canary')
    // The stage stores the usual life of a program that has restarted.
    await (await team.open(`${tenant}/canary`)).close()
    await team.open(`${tenant}/canary`)
    await team.open(web, { validate: rejectNewValue })
    const overlapped = await team.roll('A', [{ ring: 'canary', seconds: 3600 }])
    const stopped = await team.roll('B', endless)
    for (const id of [overlapped, stopped]) await team.until(id, 'stage-confirmed')
    yield
    await team.import([team.put('A', 'fixed')], {}, emergency)
    await team.until(overlapped, 'aborted')
    await site.send('POST', `/rollouts/${stopped}/abort`, {})
    await team.until(await team.roll('MODE', [{ ring: '100%', seconds: 1 }]), 'aborted')
  },

  async * retry (team) {
    rejectBoth(await team.open(team.web, { consumer: { manual: true } }))
    const first = await team.roll('A', endless)
    await team.until(first, 'stage-started')
    await team.roll('B', endless)
    await team.until(first, 'retried')
    // The second attempt is still under way in the backups.
    yield
  },
} satisfies Record<string, Scenario>

import type { Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import type { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import type { Work } from './rolling-upgrade.ts'

/** Starts a trial with the old release. After the first step of the upgrade, it must finish without a person. */
export async function startRunningTrial (t: Test, cluster: Cluster): Promise<Required<Work>> {
  const first = cluster.nodes[0]!
  const place = { tenant: 'mail', collection: 'env' }
  await send(first, 'POST', '/imports', { changes: [{ type: 'tenant-create', tenant: 'mail' }, { type: 'collection-create', ...place }] })
  const url = cluster.nodes.map(({ url }) => url)
  const replicas = await Promise.all(['a', 'b'].map((instance) => (
    openReplica({ url, tenant: 'mail', consumer: { name: 'mailer', instance } }))))
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  await waitFor(async () => ((await send(first, 'GET', '/tenants/mail/consumers')).body.consumers as []).length > 1, 'both instances', 120)

  const request = { changes: [{ ...place, key: 'MODE', data: 'new' }], stages: [{ ring: '50%', seconds: 10 }] }
  const path = `/rollouts/${(await send(first, 'POST', '/imports', request)).body.id}`
  await waitFor(() => replicas.some((replica) => replica.collection('env').get('MODE') === 'new'), 'the trial', 120)
  await send(first, 'POST', `${path}/pause`, {})
  let resumed: Promise<unknown> | undefined
  return {
    check: async () => void await (resumed ??= send(cluster.up[0]!, 'POST', `${path}/resume`, {})),
    async complete () {
      const read = async () => (await send(first, 'GET', path)).body
      await waitFor(async () => (await read()).verdict !== undefined, 'the end of the rollout', 240)
      matches(t, await read(), { state: 'applied', stages: [{ state: 'passed' }], verdict: { result: 'good' } })
    },
  }
}

/* Rollouts with percentages that release 0.4.0 has started, under a new leader. */
import t, { type Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { previousBuild } from '../prepare/releases.ts'
import { program } from '../support/build.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import { makeLeader, restartWith, waitForVersion } from './steps.ts'

const { folder: release, missing: skip } = previousBuild

t.test('finishes and aborts rollouts before and after the cluster version rises', { skip }, async (t) => {
  const cluster = new Cluster(t, {}, programIn(release))
  const a = await cluster.add({ CHANGEWELL_PORT: String(await freePort()) })
  const b = await cluster.add({ CHANGEWELL_PORT: String(await freePort()), CHANGEWELL_JOIN: a.proxy.address })
  await cluster.settled()
  await waitForVersion(cluster, 4)
  const [before, after] = await Promise.all([startPair(t, cluster, 'before'), startPair(t, cluster, 'after')])

  await restartWith(a, program())
  await makeLeader(a)
  await t.test('while a node runs the release', async (t) => {
    await before.end(t, { returning: undefined })
    t.equal((await a.view()).clusterVersion, 4)
    await t.resolves(cluster.checksum(), 'both releases store the same')
  })

  await restartWith(b, program())
  await waitForVersion(cluster, 5)
  await t.test('after the upgrade', (t) => after.end(t, { returning: 2 }))
})

/** Starts a rollout that a person holds in its stage, and one that bakes for longer than the test. */
async function startPair (t: Test, cluster: Cluster, name: string) {
  const node = cluster.nodes[0]!
  const [good, bad] = await Promise.all([
    startRollout(t, cluster, `${name}-good`, { ring: '25%', seconds: 8 })
      .then(async (rollout) => {
        await send(node, 'POST', `${rollout.path}/pause`, {})
        return rollout
      }),
    startRollout(t, cluster, `${name}-bad`, { ring: '50%', seconds: 3600 }),
  ])

  async function end (t: Test, { returning }: { returning: number | undefined }): Promise<void> {
    await waitFor(() => good.countNew() === 1 && bad.countNew() === 2, 'the canaries of the release', 120)
    await send(node, 'POST', `${good.path}/resume`, {})
    const { body } = await send(node, 'POST', `${bad.path}/abort`, {})
    t.strictSame([body.state, body.returning], ['aborted', returning])
    await until(node, bad.path, (rollout) => rollout.returning === undefined)
    await waitFor(() => bad.countNew() === 0, 'the earlier value', 120)

    const ended = await until(node, good.path, ({ state, verdict }) => state === 'aborted' || verdict !== undefined)
    matches(t, ended, { state: 'applied', verdict: { result: 'good' }, stages: [{ state: 'passed' }] })
    t.strictSame([good.countNew(), await good.stored(), await bad.stored()], [4, 'new', 'old'])
  }
  return { end }
}

/** Resolves when the stage bakes in a program with four instances. */
async function startRollout (t: Test, cluster: Cluster, tenant: string, stage: object) {
  const node = cluster.nodes[0]!
  const place = { tenant, collection: 'env' }
  const put = (data: string): object => ({ ...place, key: 'MODE', data })
  const changes = [{ type: 'tenant-create', tenant }, { type: 'collection-create', ...place }, put('old')]
  await send(node, 'POST', '/imports', { changes })
  const url = cluster.nodes.map((each) => each.url)
  const replicas = await Promise.all(['a', 'b', 'c', 'd'].map((instance) => (
    openReplica({ url, tenant, consumer: { name: 'web', instance } }))))
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  await until(node, `/tenants/${tenant}/consumers`, ({ counts }) => counts.current === 4)

  const { id } = (await send(node, 'POST', '/imports', { changes: [put('new')], stages: [stage] })).body
  const path = `/rollouts/${id}`
  await until(node, path, ({ stages }) => stages[0].state === 'baking')
  return {
    path,
    countNew: () => replicas.filter((replica) => replica.collection('env').get('MODE') === 'new').length,
    stored: async () => (await send(node, 'GET', `/tenants/${tenant}/collections/env/keys/MODE`)).body.data,
  }
}

async function until (node: ClusterNode, path: string, isReached: (body: any) => boolean): Promise<object> {
  let body = {}
  await waitFor(async () => isReached(body = (await send(node, 'GET', path)).body), path, 180)
    .catch((error: Error) => { throw new Error(`${error.message}: ${JSON.stringify(body)}`) })
  return body
}

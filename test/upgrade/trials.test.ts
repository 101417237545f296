/* Rollouts with percentages that release 0.4.0 has started, while its nodes are replaced one by one. */
import t, { type Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { version4Build } from '../prepare/releases.ts'
import { startEndpoint } from '../rollouts/endpoint.ts'
import { program } from '../support/build.ts'
import type { Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import { startOldService, type OldService } from './old-service.ts'
import { makeLeader, restartWith, startThreeNodes, waitForVersion } from './steps.ts'

const { folder: release, missing: skip } = version4Build
const old = programIn(release)

t.test('finishes and aborts rollouts before and after the cluster version rises', { skip }, async (t) => {
  const cluster = await startThreeNodes(t, old)
  const [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
  await waitForVersion(cluster, 4)
  // The steps below choose the leader. The load of the starting instances must not replace it.
  await send(a, 'PUT', '/cluster/settings', { electionMs: 10_000 })
  await makeLeader(a)
  const [before, after, shop, billing] = await Promise.all([
    startPair(t, cluster, 'before'),
    startPair(t, cluster, 'after'),
    startOldService(t, cluster, { old, tenant: 'shop', count: 4 }),
    startOldService(t, cluster, { old, tenant: 'billing', count: 2 }),
  ])
  const running = await startLongRollout(t, a, shop)

  await restartWith(b, program())
  await t.test('while the release leads', (t) => rollOutBadValue(t, a, billing, 'bad-1'))

  await restartWith(a, program())
  await makeLeader(b)
  await t.test('while a follower runs the release', async (t) => {
    await Promise.all([before.end(t, { returning: undefined }), rollOutBadValue(t, c, billing, 'bad-2')])
    t.equal((await a.view()).clusterVersion, 4)
    await t.resolves(cluster.checksum(), 'both releases store the same')
  })

  await restartWith(c, program())
  await waitForVersion(cluster, supportedClusterVersion)
  await t.test('after the upgrade', async (t) => {
    await Promise.all([after.end(t, { returning: 2 }), running.end(t)])
  })
})

/**
 * Starts a rollout that runs without the help of a person. The health check of its last stage has no result before
 * `end`, so the rollout outlasts the upgrade on a slow computer too.
 */
async function startLongRollout (t: Test, node: ClusterNode, service: OldService) {
  let status = 404
  const url = await startEndpoint(t, (_, response) => response.writeHead(status).end())
  await send(node, 'PUT', '/cluster/settings', { healthChecks: [{ name: 'upgraded', url, timeoutMs: 60_000 }] })
  const path = await service.rollOut('new', [
    { ring: '25%', seconds: 20 }, { ring: '50%', seconds: 20 }, { ring: '75%', seconds: 1, check: 'upgraded' },
  ])
  await until(node, path, ({ stages }) => stages[0].state === 'baking')

  async function end (t: Test): Promise<void> {
    t.equal(await service.stored(), 'old', 'the last write follows the upgrade')
    status = 200
    const ended = await until(node, path, ({ state, verdict }) => state === 'aborted' || verdict !== undefined)
    const passed = { state: 'passed' }
    matches(t, ended, { state: 'applied', verdict: { result: 'good' }, stages: [passed, passed, passed] })
    t.equal(await service.stored(), 'new')
    t.strictSame(service.starts(), Array(4).fill('old new'), 'each instance has restarted once')
  }
  return { end }
}

async function rollOutBadValue (t: Test, node: ClusterNode, service: OldService, value: string): Promise<void> {
  const path = await service.rollOut(value, [{ ring: '50%', seconds: 3600 }])
  await waitFor(() => service.starts().some((values) => values.includes(value)), `a canary with ${value}`, 120)
  await until(node, path, ({ state }) => state === 'aborted')
  await waitFor(() => service.starts().every((values) => values.endsWith('old')), 'the earlier value', 120)
  t.equal(service.starts().filter((values) => values.includes(value)).length, 1, 'only the canary had the bad value')
  t.equal(await service.stored(), 'old')
}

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

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import type { ApiResponse, Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'
import { startPausedRollout } from './paused-rollout.ts'
import type { Work } from './rolling-upgrade.ts'
import { startRunningTrial } from './running-trial.ts'

const stages = [{ ring: '50%', seconds: 3600 }]
const markPath = '/tenants/pay/marks/git'
const keyOf = (tenant: string): string => `/tenants/${tenant}/collections/env/keys/MODE`

export async function useGuardsAndRollout (t: Test, cluster: Cluster): Promise<Work> {
  const rollout = await startPausedRollout(t, cluster)
  const guards = await useGuards(t, cluster)
  const trial = await startRunningTrial(t, cluster)
  return {
    async check () {
      await trial.check()
      await guards.check()
    },
    async complete () {
      await rollout.complete()
      await guards.complete()
      await trial.complete()
    },
  }
}

/** Creates a protection with a running trial, a freeze, a mark and roster files. Needs cluster version 4. */
async function useGuards (t: Test, cluster: Cluster): Promise<Required<Work>> {
  const first = cluster.nodes[0]!
  for (const tenant of ['pay', 'books']) {
    await send(first, 'POST', '/tenants', { name: tenant })
    await send(first, 'POST', `/tenants/${tenant}/collections`, { name: 'env' })
    await send(first, 'PUT', keyOf(tenant), { data: 'old' })
  }
  await send(first, 'PUT', '/tenants/pay/protection', { stages })
  await send(first, 'PUT', '/tenants/books/freeze', { reason: 'audit' })
  let mark = (await send(first, 'PUT', markPath, { ifVersion: 0, parts: ['Z2l0'] })).body.version

  const url = cluster.nodes.map(({ url }) => url)
  const replicas = await Promise.all(['a', 'b'].map((instance) => (
    openReplica({ url, tenant: 'pay', consumer: { name: 'checkout', instance } }))))
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  const modes = (): unknown[] => replicas.map((replica) => replica.collection('env').get('MODE'))
  await waitFor(() => cluster.up.every(hasRosters), 'the roster files', 120)
  const changes = [{ tenant: 'pay', collection: 'env', key: 'MODE', data: 'new' }]
  const { id } = (await send(first, 'POST', '/imports', { changes, rollout: true })).body
  await waitFor(() => modes().includes('new'), 'the trial', 120)
  const duringTrial = modes()
  t.strictSame(duringTrial.toSorted(), ['new', 'old'])

  async function check (): Promise<void> {
    for (const node of cluster.up) {
      t.equal((await tryWrite(node, 'pay')).body.code, 'STAGES_REQUIRED')
      t.equal((await tryWrite(node, 'books')).body.code, 'TENANT_FROZEN')
      matches(t, (await send(node, 'GET', markPath)).body, { version: mark, content: 'Z2l0' })
      mark = (await send(node, 'PUT', markPath, { ifVersion: mark, parts: ['Z2l0'] })).body.version
      await t.resolves(waitFor(() => hasRosters(node), `the roster file of ${node.name}`, 120))
    }
    t.strictSame(modes(), duringTrial, 'the same instance has the trial')
  }

  async function complete (): Promise<void> {
    await send(first, 'POST', `/rollouts/${id}/finish`, {})
    await t.resolves(waitFor(() => modes().every((mode) => mode === 'new'), 'the last write of the rollout', 120))
    await send(first, 'DELETE', '/tenants/books/freeze')
    matches(t, (await tryWrite(first, 'books')).body, { revision: Number })
  }

  return { check, complete }
}

function hasRosters ({ dataDir }: ClusterNode): boolean {
  const path = join(dataDir, 'roster.jsonl')
  return existsSync(path) && readFileSync(path, 'utf8').includes('checkout')
}

/** Repeats the write while the cluster has no leader. */
async function tryWrite (node: ClusterNode, tenant: string): Promise<ApiResponse> {
  let response!: ApiResponse
  await waitFor(async () => (response = await node.call('PUT', keyOf(tenant), { data: 'direct' })).status < 500, 'a response', 120)
  return response
}

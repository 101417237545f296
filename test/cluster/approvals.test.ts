import type { ServerResponse } from 'node:http'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { pass, startHook } from '../webhooks/hook.ts'

t.test('applies an approved proposal once', async (t) => {
  // The helpers of the cluster call the nodes without credentials.
  const anonymous = { read: ['*'], write: ['*'], admin: true }
  const { authTokens = '', authPolicy = '' } = files(t, { tokens: ['ann', 'bob', 'cy'], policy: { anonymous } }).config
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_AUTH_TOKENS: authTokens, CHANGEWELL_AUTH_POLICY: authPolicy })
  const [first] = cluster.nodes as [ClusterNode]
  await createCollection(first)
  const hook = await startHook(t)
  const webhooks = [{ name: 'gate', url: hook.url, tenant: 't', timeoutMs: 60_000 }]
  await first.write('PUT', '/cluster/settings', { electionMs: 3000, webhooks })

  async function propose (key: string): Promise<number> {
    const request = { changes: [{ tenant: 't', collection: 'c', key, data: 1 }], propose: true }
    const send = () => first.call('POST', '/imports', request, { ...bearer('ann'), 'idempotency-key': key })
    let id: unknown
    await waitFor(async () => (id = (await send()).body.id) !== undefined, 'the proposal')
    return id as number
  }

  const approve = (id: number, name: string, { url }: ClusterNode) => (
    run(t, ['proposals', 'approve', String(id), '--yes'], { CHANGEWELL_URL: url, CHANGEWELL_TOKEN: tokenOf(name) }))

  /** Waits until the leader asks the hook about this many approvals. Returns a function that lets them pass. */
  async function hold (count: number): Promise<() => void> {
    const held: ServerResponse[] = []
    hook.answer = (response, { body }) => 'dryRun' in body ? pass(response) : held.push(response)
    await waitFor(() => held.length >= count, 'the calls of the hook')
    hook.answer = pass
    return () => held.forEach(pass)
  }

  async function assertAppliedOnce (t: Test, id: number, key: string, approver: string): Promise<void> {
    await cluster.checksum()
    // The first two revisions create the collection.
    const { body } = await first.get(`/changes?tenant=t&collection=c&key=${key}&since=2`)
    matches(t, body.changes, [{ author: 'ann', approver, proposal: id }])
  }

  async function killAndRetry (t: Test, leader: ClusterNode, id: number, node: ClusterNode): Promise<void> {
    await leader.kill()
    cluster.healAll()
    await cluster.leader()
    matches(t, await approve(id, 'bob', node), { code: 0, stdout: /applied at revision/ })
    await leader.start()
  }

  await t.test('if two people approve at the same time on different nodes', async (t) => {
    const id = await propose('race')
    const [a, b] = await cluster.followers()
    const approvals = Promise.all([approve(id, 'bob', a!), approve(id, 'cy', b!)])
    const release = await hold(2)
    release()
    const [bob, cy] = await approvals
    matches(t, bob.code === 0 ? [bob, cy] : [cy, bob], [{ code: 0 }, { code: 1, stderr: /because it is applied/ }])
    await assertAppliedOnce(t, id, 'race', bob.code === 0 ? 'bob' : 'cy')
  })

  await t.test('if the leader is killed before the commit', async (t) => {
    const id = await propose('before')
    const [leader, [follower]] = [await cluster.leader(), await cluster.followers()]
    const approval = approve(id, 'bob', leader)
    await hold(1)
    await killAndRetry(t, leader, id, follower!)
    matches(t, await approval, { code: 1, stderr: /result of the approval is unknown/ })
    await assertAppliedOnce(t, id, 'before', 'bob')
  })

  await t.test('if the leader is killed between the commit and the response', async (t) => {
    const id = await propose('after')
    const [leader, [follower]] = [await cluster.leader(), await cluster.followers()]
    const approval = approve(id, 'bob', follower!)
    const release = await hold(1)
    cluster.isolate(follower!)
    release()
    await waitFor(async () => (await leader.get(`/proposals/${id}`)).body.state === 'applied', 'the commit')
    await killAndRetry(t, leader, id, follower!)
    const { code, stdout, stderr } = await approval
    if (code === 0) t.match(stdout, /applied at revision/)
    else t.match(stderr, /result of the approval is unknown/)
    await assertAppliedOnce(t, id, 'after', 'bob')
  })
})

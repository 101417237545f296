import t from 'tap'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet, type Instance } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const unready = { readiness: { state: 'unready', reason: 'status 500' } }

async function canaryOf (fleet: Fleet, id: number): Promise<Instance> {
  await waitFor(() => fleet.trying.length > 0, `a canary of rollout ${id}`)
  return fleet.trying[0]!
}

async function crash (instance: Instance): Promise<void> {
  const rejected = { revision: instance.revision, reason: 'Invalid time zone', trial: instance.trial!.id }
  await instance.report({ failed: true, endedBy: 'program', rejected })
  instance.kill()
}

t.test('aborts with the reason of a canary that is never ready', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(3, 'web', { onTrial: () => 'ignore' })
  const id = await fleet.start()
  const canary = await canaryOf(fleet, id)
  canary.facts = unready
  matches(t, await fleet.event(id, 'aborted'), { reason: containing('is not ready: status 500') })
  t.strictSame(fleet.exposed, [canary])
})

t.test('makes a second attempt if the instances without the values are unready too', async (t) => {
  const fleet = await Fleet.create(t, node)
  const all = await fleet.add(3, 'web', { onTrial: () => 'ignore' })
  const id = await fleet.start()
  const canary = await canaryOf(fleet, id)
  for (const instance of [...all.filter((each) => each !== canary), canary]) {
    instance.facts = unready
    await instance.report()
  }
  matches(t, await fleet.event(id, 'retried'), { reason: containing('instances without the values have failed too') })
})

t.test('gives the trial to the successor of a crashed canary, and aborts at its crash', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(3)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  await crash(await canaryOf(fleet, id))
  const [successor] = await fleet.add(1)
  t.equal(await canaryOf(fleet, id), successor)
  t.equal(fleet.record(id).state, 'running')
  await crash(successor)
  matches(t, await fleet.event(id, 'aborted'), { reason: containing('keeps crashing: Invalid time zone') })
})

t.test('picks a service that has run only for short times before', async (t) => {
  const fleet = await Fleet.create(t, node)
  for (let runs = 0; runs < 2; runs++) await (await fleet.add(1))[0].leave()
  const [running] = await fleet.add(1)
  t.equal(await canaryOf(fleet, await fleet.start()), running)
})

t.test('undoes a last write with which a job fails', async (t) => {
  const fleet = await Fleet.create(t, node)
  const runJob = async (instance: string, result: (revision: number) => object) => {
    const revision = await node.revision()
    const body = { name: 'report', instance, revision, inherit: true, job: true, ...result(revision) }
    await node.post(`/tenants/${encodeURIComponent(`${fleet.tenant}/web`)}/consumers`, body)
  }
  await runJob('first', () => ({ stopped: true }))
  const id = await fleet.start()
  await fleet.event(id, 'finished')
  await fleet.write([fleet.put('OTHER', 1)])
  await runJob('second', (revision) => ({ failed: true, rejected: { revision, reason: 'exit code 1' } }))
  matches(t, await fleet.event(id, 'undone'), { reason: containing('report (second)') })
})

t.test('does not blame a write for the timeout that an earlier one has started', async (t) => {
  const fleet = await Fleet.create(t, node)
  const confirmed = await node.revision()
  const verdictOf = async (until: number) => (
    await node.post('/verdicts', { tenants: [fleet.tenant], since: until - 1, until })).body
  const report = (readiness: object) => (
    node.post(`/tenants/${fleet.tenant}/consumers`, { name: 'web', revision: confirmed, readiness }))
  await report({ state: 'ready' })
  const revisions = []
  for (const key of ['MODE', 'OTHER']) {
    revisions.push((await node.put(`/tenants/${fleet.tenant}/collections/env/keys/${key}`, { data: 1 })).body.revision)
  }
  await report(unready.readiness)
  matches(t, await verdictOf(revisions[0]), { result: 'bad', cause: 'unready' })
  matches(t, await verdictOf(revisions[1]), { result: 'unknown', keepsWrite: true })
})

import t, { type Test } from 'tap'
import { run, start } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'
import { Fleet } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const env = { CHANGEWELL_URL: node.url }

/** Four instances have the trial. The first one has got its end, and does not confirm it. */
async function abortSlowly (t: Test, changesOf = (fleet: Fleet) => [fleet.put('MODE', 'new')]) {
  const fleet = await Fleet.create(t, node)
  const instances = await fleet.add(4)
  const { id } = await fleet.write(changesOf(fleet), { stages: [{ ring: '100%', seconds: 6 }] })
  await fleet.event(id, 'stage-confirmed')
  await node.post(`/rollouts/${id}/pause`, {})
  for (const instance of instances) instance.isSlow = true
  const { stderr } = await run(t, ['rollouts', 'abort', String(id)], env)
  t.match(stderr, 'The cluster is waiting for 4 instances to return')
  await waitFor(() => fleet.trying.length === 3, 'the first wave')
  return { fleet, instances, id }
}

t.test('returns the instances one after the other, and lets the command wait', async (t) => {
  const { fleet, instances, id } = await abortSlowly(t)
  matches(t, (await node.get(`/rollouts/${id}`)).body, { state: 'aborted', returning: 3 })
  matches(t, await run(t, ['rollouts', 'wait', String(id), '--timeout', '1s'], env), {
    code: 4, stderr: containing('The cluster is still waiting for 3 instances to return'),
  })
  const show = async () => (await run(t, ['rollouts', 'show', String(id)], env)).stdout
  t.match(await show(), /^progress +waiting for 3 instances to return to the earlier values$/m)
  matches(t, (await node.delete(`/proposals/${id}`)).body, { detail: containing('Wait for the return of its instances') })

  const { ended, output } = start(t, ['rollouts', 'wait', String(id)], env)
  await waitFor(() => output.stderr.includes('waiting for 3 instances'), 'the command')
  t.equal(fleet.trying.length, 3)
  for (const instance of instances) await instance.catchUp()
  matches(t, await ended, { code: 4, stderr: /was aborted\.\n$/ })
  t.notMatch(await show(), 'to return')
  t.equal((await node.get(`/rollouts/${id}`)).body.returning, undefined)
  await waitFor(() => fleet.trying.length === 0, 'the end of the trial')
  t.equal(new Set(instances.map(({ trials }) => trials[1]!.revision)).size, 4)
})

t.test('exits with 4 if the command loses its access while instances return', async (t) => {
  const { id } = await abortSlowly(t)
  const { body } = await node.get(`/rollouts/${id}`)
  let requests = 0
  const url = await startEndpoint(t, (_, response) => {
    if (requests++ === 0) response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    else response.writeHead(403, { 'content-type': 'application/problem+json' }).end('{"status":403,"detail":"No."}')
  })
  matches(t, await run(t, ['rollouts', 'wait', String(id)], { CHANGEWELL_URL: url }), {
    code: 4, stderr: /was aborted\.\nThe cluster is still waiting for 3 instances/,
  })
})

t.test('does not hide a new default behind a withdrawn override', async (t) => {
  const { fleet, instances } = await abortSlowly(t, (fleet) => [fleet.put('MODE', 'own', 'web')])
  const { revision } = await fleet.write([fleet.put('MODE', 'fixed')])
  await waitFor(() => instances.every((each) => each.revision >= revision), 'the write')
  const later = instances.flatMap(({ revisions }) => revisions.filter((each) => each.revision >= revision))
  t.strictSame(later.filter(({ trial }) => trial !== null), [])
})

t.test('frees the keys at once, and starts their next rollout after the return', async (t) => {
  const { fleet, instances, id } = await abortSlowly(t)
  const next = await fleet.start([fleet.put('MODE', 'fixed')])
  for (const instance of instances) await instance.catchUp()
  await fleet.event(next, 'stage-confirmed')
  const ids = instances.flatMap(({ trials }) => trials.map((trial) => trial.id ?? ''))
  t.strictSame(ids.filter((each) => each.includes(',')), [])
  t.equal(fleet.record(id).rollout!.withdrawal, undefined)
})

import t from 'tap'
import { storeOnce } from '../../plugins/features/delivery/proposals/duplicates.ts'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, write, propose, until } = await startTeam(t)
const send = async (body: object, caller = ann) => (await node.post('/imports', body, caller)).body

t.test('returns the open proposal to a repeated command, and says so', async (t) => {
  const id = await propose([put('A', 1)])
  t.strictSame(await send({ changes: [put('A', 1)], propose: true, message: 'Second run' }), { id, needsApproval: true, existing: true })
  const options = ['--propose', '--url', node.url, '--token', ann.authorization.slice(7)]
  const { stdout, stderr } = await run(t, ['put', `${production}/env`, 'A', '1', ...options])
  t.equal(stdout, `${id}\n`)
  t.match(stderr, `Proposal ${id} already has these changes`)
})

t.test('makes a new proposal for other values, stages, callers or data, and after the end of the first', async (t) => {
  const changes = [put('B', 1)]
  const ids = [await propose(changes), await propose([put('B', 2)]), await propose(changes, {}, bob)]
  for (const seconds of [60, 61]) ids.push(await propose(changes, { stages: [{ ring: '5%', seconds }] }))
  await node.post(`/proposals/${ids[0]}/reject`, {}, bob)
  ids.push(await propose(changes))
  await write(put('B', 0))
  ids.push(await propose(changes))
  t.equal(new Set(ids).size, ids.length)
})

t.test('joins only a request with the same intended effects, and keeps them in a renewal and an approval', async (t) => {
  await waitFor(() => node.app.database.clusterVersion >= 6, 'cluster version 6')
  const changes = [put('BOTS', 'blocked')]
  const stages = [{ ring: '5%', seconds: 1 }]
  const id = await propose(changes, { stages, expect: ['slow', 'refused', 'slow'] })
  const options = ['--url', node.url, '--token', ann.authorization.slice(7)]
  const flags = '--propose --stages 5%:1s --expect refused --expect slow,refused'.split(' ')
  t.equal((await run(t, ['put', `${production}/env`, 'BOTS', '"blocked"', ...flags, ...options])).stdout, `${id}\n`)
  t.strictSame([await propose(changes, { stages, expect: ['slow'] }), await propose(changes, { stages })], [id + 1, id + 2])

  const renewed = (await node.post(`/proposals/${id}/renew`, {}, ann)).body.id
  t.match((await run(t, ['proposals', 'show', String(renewed), ...options])).stdout, /^expected +more refused requests and more slow/m)
  await node.post(`/proposals/${renewed}/approve`, { plan: (await until(renewed, 'open')).plan }, bob)
  t.strictSame((await until(renewed, 'applied')).expect, ['refused', 'slow'])
})

t.test('does not return a proposal whose token was revoked', async (t) => {
  const proposeAsJob = async () => await propose([put('C', 1)], {}, await create('job', { read: ['acme'], propose: ['acme'] }))
  const first = await proposeAsJob()
  await node.delete('/tokens/job', admin)
  t.equal(await proposeAsJob(), first + 1)
})

t.test('stores one proposal for simultaneous requests', async (t) => {
  const responses = await Promise.all(Array.from({ length: 12 }, () => send({ changes: [put('D', 1)], propose: true })))
  const { id } = responses[0]
  t.strictSame(responses.map((each) => each.id), responses.map(() => id))
  t.equal(responses.filter(({ existing }) => !existing).length, 1)
  t.equal((await node.get(`/proposals/${id + 1}`, admin)).status, 404)
})

t.test('withdraws its proposal if another node was first', async (t) => {
  const [first, other] = [await propose([put('E', 1)]), await propose([put('E', 1)], { stages: [{ ring: '5%', seconds: 1 }] })]
  // A renewal does not look for duplicates, like a node that has not applied the first proposal yet.
  const store = async () => (await node.post(`/proposals/${other}/renew`, { stages: [] }, ann)).body.id
  const unseen = { ...node.app.database.proposals.byId.get(first)!, plan: 'unseen' }
  t.strictSame(await storeOnce(node.app, unseen, store), { id: first, existing: true })
  matches(t, await until(other + 1, 'withdrawn'), { reason: `it repeats proposal ${first}` })
})

t.test('joins the running rollout of a protected tenant, but no other one', async (t) => {
  const revision = await write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  await node.post(`/tenants/${revision}/consumers`, { name: 'web', revision, inherit: true }, admin)
  const stages = [{ ring: 'canary', seconds: 600 }, { ring: '50%', seconds: 600 }]
  t.equal((await node.put(`/tenants/${encodeURIComponent(production)}/protection`, { stages }, admin)).status, 200)
  const body = { changes: [put('F', 1)], rollout: true }
  const [{ id }, second] = await Promise.all([send(body, admin), send(body, admin)])
  t.equal(second.id, id)
  await until(id, (rollout) => rollout.stages[0].state !== 'pending')
  matches(t, await send(body, admin), { id, needsApproval: false, existing: true })
  t.equal((await node.post('/imports', { ...body, dryRun: true }, admin)).status, 200)
  t.equal((await send({ ...body, changes: [put('F', 2)] }, admin)).code, 'ROLLOUT_CONFLICT')
  t.equal((await send({ changes: body.changes, stages }, admin)).code, 'ROLLOUT_CONFLICT')
})

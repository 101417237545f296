import t from 'tap'
import { matches } from '../support/matches.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, write, propose, valueOf, until } = await startTeam(t)
const approve = (id: number, caller = bob) => node.post(`/proposals/${id}/approve`, {}, caller)
const newest = async () => (await node.get(`/changes?since=${await node.revision() - 1}`, admin)).body.changes[0]

t.test('tells a caller who may only propose how to do it', async (t) => {
  const { body } = await node.post('/imports', { changes: [put('A', 1)] }, ann)
  matches(t, body, { code: 'FORBIDDEN', role: 'write', mayPropose: true })
  t.match(body.detail, '--propose')
})

t.test('applies a proposal at the approval, and names both people', async (t) => {
  await write(put('WORKERS', 4))
  const id = await propose([put('WORKERS', 8)], { message: 'Release 42' })
  t.equal(await valueOf(production, 'WORKERS'), 4)
  matches(t, (await node.get(`/proposals/${id}`, bob)).body, {
    state: 'open', author: 'token:ann', actions: ['approve', 'reject'], changes: [{ key: 'WORKERS', before: 4, data: 8 }],
  })
  matches(t, (await node.get(`/proposals/${id}/effects`, bob)).body, {
    checks: ['schemas', 'hooks', 'data'].map((type) => ({ type, result: 'passed' })), reaches: [], consumersCount: 0,
  })
  const { body } = await approve(id)
  matches(t, body, { state: 'applied', approver: 'token:bob', revision: await node.revision() })
  matches(t, await newest(), { data: 8, author: 'token:ann', approver: 'token:bob', proposal: id, message: 'Release 42' })
})

t.test('applies a proposal once if two people approve at the same time', async (t) => {
  const id = await propose([put('ONCE', 1)])
  const before = await node.revision()
  const responses = await Promise.all([approve(id), approve(id, admin)])
  t.strictSame(responses.map(({ status }) => status).sort(), [200, 409])
  t.equal(await node.revision(), before + 1)
})

t.test('refuses the approval of the author, also through tokens and takeovers', async (t) => {
  const rights = { read: ['acme/staging'], write: ['acme/staging'], approve: ['acme/staging'] }
  const child = await create('child', rights, ann)
  const grandchild = await create('grandchild', rights, child)
  const id = await propose([put('OWN', 1, 'acme/staging')])
  for (const caller of [ann, child, grandchild]) t.equal((await approve(id, caller)).body.code, 'PROPOSAL_REFUSED')
  t.equal((await node.post('/tokens/child/rotate', {}, bob)).status, 200)
  for (const caller of [child, grandchild]) t.equal((await approve(id, caller)).body.code, 'PROPOSAL_REFUSED')
})

t.test('refuses a proposal whose author has lost the role', async (t) => {
  const id = await propose([put('LEFT', 1)], {}, await create('left', { read: ['acme'], propose: ['acme'] }))
  await node.delete('/tokens/left', admin)
  t.match((await approve(id)).body.detail, 'the token of its author, token:left, was revoked')
  t.equal(await valueOf(production, 'LEFT'), undefined)
})

t.test('names the key of an outdated proposal, and proposes it again in one step', async (t) => {
  const id = await propose([put('LIMIT', 2)])
  const revision = await write(put('LIMIT', 1))
  const reason = `the key "LIMIT" in acme/production/env has changed at revision ${revision}`
  t.equal((await until(id, 'outdated')).reason, reason)
  matches(t, (await approve(id)).body, { code: 'PROPOSAL_OUTDATED', reason })
  const renewed = (await node.post(`/proposals/${id}/renew`, {}, ann)).body.id
  matches(t, await until(id, 'withdrawn'), { replacedBy: renewed })
  matches(t, await until(renewed, 'open'), { changes: [{ before: 1, data: 2 }] })
})

t.test('undoes an approved proposal without a second person, but not the undo', async (t) => {
  await write(put('UNDO', 1))
  const id = await propose([put('UNDO', 2)])
  const undone = await node.post(`/changes/${(await approve(id)).body.revision}/undo`, {}, ann)
  matches(t, await newest(), { data: 1, undoneProposal: id })
  t.equal((await until(id, 'undone')).events.at(-1).identity, 'token:ann')
  t.equal((await node.post(`/changes/${undone.body.revision}/undo`, {}, ann)).status, 403)
})

t.test('lists each key that a proposed revert deletes', async (t) => {
  const revision = await node.revision()
  await write({ type: 'collection-create', tenant: production, collection: 'new' }, { ...put('a', 1), collection: 'new' })
  const { id } = (await node.post('/tenants/acme%2Fproduction/revert', { revision, propose: true }, ann)).body
  matches(t, await until(id, 'open'), { changes: [{ type: 'delete', key: 'a', before: 1 }, { type: 'collection-delete' }] })
  await write({ ...put('b', 1), collection: 'new' })
  t.equal((await approve(id)).body.code, 'PROPOSAL_OUTDATED')
})

t.test('shows a proposal and its events only to those who can read all its tenants', async (t) => {
  const reader = await create('reader', { read: [production] })
  const { last } = (await node.get('/proposals/events', reader)).body
  const hidden = await propose([put('A', 1), put('A', 1, 'acme/staging')])
  const id = await propose([put('B', 1)])
  await node.post(`/proposals/${id}/reject`, { reason: 'Too early' }, bob)
  t.equal((await node.get(`/proposals/${hidden}`, reader)).status, 404)
  matches(t, (await node.get(`/proposals/events?since=${last}`, reader)).body.events, [
    { type: 'proposed', proposal: { id } }, { type: 'rejected', identity: 'token:bob', reason: 'Too early' },
  ])
})

t.test('lets a caller without write create tokens, which count as this person', async (t) => {
  const rights = { read: ['acme'], propose: ['acme'], approve: ['acme'] }
  const person = await create('no-writer', rights)
  const id = await propose([put('JOB', 1)], {}, await create('first-job', rights, person))
  for (const caller of [person, await create('second-job', rights, person)]) t.match((await approve(id, caller)).text, 'your own proposal')
  t.equal((await node.post('/tokens', { name: 'more', write: ['acme'] }, person)).body.code, 'GRANT_REFUSED')
  t.equal((await node.post('/tokens/bob/rotate', {}, person)).status, 404)
})

t.test('refuses a proposal that would hide or uncover another inherited value', async (t) => {
  const defaults = { tenant: 'acme', collection: 'env' }
  await write({ type: 'collection-create', ...defaults }, { type: 'collection-update', ...defaults, shared: true })
  await write(put('UNCOVERED', 'shown', 'acme'), put('UNCOVERED', 'own'), put('REPLACED', 'own'))
  const deletion = await propose([{ type: 'delete', tenant: production, collection: 'env', key: 'UNCOVERED' }])
  const [addition, replacement] = [await propose([put('HIDDEN', 1)]), await propose([put('REPLACED', 1)])]
  await write(...['UNCOVERED', 'HIDDEN', 'REPLACED'].map((key) => put(key, 'unseen', 'acme')))
  matches(t, (await approve(deletion)).body, { code: 'PROPOSAL_OUTDATED', reason: /inherited value of the key "UNCOVERED"/ })
  t.match((await until(addition, 'outdated')).reason, '"HIDDEN"')
  t.equal((await approve(replacement)).status, 200)
  await approve((await node.post(`/proposals/${deletion}/renew`, {}, ann)).body.id)
  t.equal(await valueOf(production, 'UNCOVERED'), 'unseen')
})

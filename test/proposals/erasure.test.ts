import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { run } from '../app/command.ts'
import { production, put, startTeam } from './team.ts'

const secret = 'hunter2'

test('erasure', async (t) => {
  const { node, admin, ann, bob, write, propose, valueOf } = await startTeam(t)
  const erase = (id: number, caller = admin) => node.request('DELETE', `/proposals/${id}`, undefined, caller)
  const read = async (id: number) => (await node.get(`/proposals/${id}`, ann)).body

  await t.test('keeps the people and the keys of a rejected proposal', async (t) => {
    const place = { tenant: production, collection: 'env' }
    const schema = { ...place, type: 'collection-update', pattern: 'db', schema: { default: secret } }
    const id = await propose([put('db', { password: secret }), schema], { message: `Use ${secret}`, tags: [secret] })
    matches(t, await erase(id), { status: 409, body: { code: 'PROPOSAL_STATE' } })
    await node.post(`/proposals/${id}/reject`, { reason: `${secret} is plain text` }, bob)
    t.equal((await erase(id, bob)).status, 403)
    const before = await read(id)
    t.equal((await erase(id)).status, 204)
    const after = await read(id)
    t.strictSame(after, {
      ...before,
      message: '(erased)',
      reason: '(erased)',
      plan: '(erased)',
      erasedAt: after.erasedAt,
      erasedBy: 'token:admin',
      actions: [],
      events: [before.events[0], { ...before.events[1], identity: 'token:bob', reason: '(erased)' }],
      changes: [
        { ...place, type: 'put', key: 'db', data: '(erased)' },
        { ...place, type: 'collection-update', before: { pattern: 'db', schema: null }, data: { pattern: 'db', schema: '(erased)' } },
      ],
    })
    t.equal((await erase(id)).status, 204)
    const { records } = (await node.get('/audit?limit=2', admin)).body
    matches(t, records, [{ action: 'proposal-erase', target: String(id), identity: 'token:admin' }, { action: 'token-create' }])
    matches(t, await node.post(`/proposals/${id}/renew`, {}, ann), { status: 409, body: { code: 'RENEWAL_REFUSED' } })
    matches(t, await erase(99), { status: 404, body: { code: 'PROPOSAL_NOT_FOUND' } })
  })

  await t.test('leaves the data, the approver and the undo of an applied proposal', async (t) => {
    await write(put('WORKERS', 4), put('DB_PASSWORD', 'plain'))
    const id = await propose([put('WORKERS', 8)])
    const { revision } = (await node.post(`/proposals/${id}/approve`, {}, bob)).body
    const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: admin.authorization.slice('Bearer '.length) }
    const changewell = (line: string) => run(t, line.split(' '), settings)
    matches(t, await changewell(`proposals erase ${id}`), { code: 2, stderr: /add --yes/ })
    matches(t, await changewell(`proposals erase ${id} --yes`), { code: 0, stdout: `proposal ${id}: erased\n` })
    t.match((await changewell(`proposals show ${id}`)).stdout, /^erased +\S+ by token:admin\n.*^~ acme\/production\/env\/WORKERS\n\n/ms)
    const { stdout: audit } = await changewell('audit acme')
    t.match(audit, `token:ann\tproposal ${id} approved by token:bob`)
    t.match(audit, 'DB_PASSWORD: "plain"', 'a search of the audit finds a secret in the history')
    matches(t, await read(id), { state: 'applied', author: 'token:ann', approver: 'token:bob', changes: [{ before: '(erased)' }] })
    matches(t, (await node.get(`/changes/${revision}`, ann)).body, { data: 8, author: 'token:ann', approver: 'token:bob' })
    t.equal((await node.post(`/changes/${revision}/undo`, {}, bob)).status, 200)
    t.equal(await valueOf(production, 'WORKERS'), 4)
  })
})

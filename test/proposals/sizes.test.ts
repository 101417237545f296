import t from 'tap'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { put, startTeam } from './team.ts'

const { node, admin, ann, propose } = await startTeam(t, { pageBytesMax: 1024 })
const message = 'm'.repeat(1024)

t.test('refuses a write whose copies of the tags are too large, before it checks the changes', async (t) => {
  const tags = Array.from({ length: 32 }, (_, at) => String(at).padEnd(256, 'x'))
  const send = async (length: number, fields: object) => (await node.post('/imports', {
    changes: Array.from({ length }, (_, at) => put(`K${at}`, 1, 'missing')), tags, ...fields,
  }, admin)).body
  for (const fields of [{}, { dryRun: true }, { propose: true }]) {
    matches(t, await send(2049, fields), { code: 'INVALID_FIELD', field: '/tags', detail: /16 MiB/ })
  }
  t.equal((await send(2048, {})).code, 'TENANT_NOT_FOUND')
  t.equal((await send(513, { propose: true })).code, 'PROPOSAL_TOO_LARGE')
})

t.test('ends pages at their size, and continues with the next item', async (t) => {
  const ids = [await propose([put('A', 1)], { message }), await propose([put('B', 1)], { message })]
  const first = (await node.get('/proposals/events?since=0', ann)).body
  matches(t, first, { events: [{ proposal: { id: ids[0] } }], atEnd: false })
  matches(t, (await node.get(`/proposals/events?since=${first.last}`, ann)).body, { events: [{ proposal: { id: ids[1] } }], atEnd: true })
  matches(t, (await node.get('/proposals', ann)).body, { proposals: [{ id: ids[1] }], next: ids[1] })
  const { stdout } = await run(t, ['proposals', '--json', '--url', node.url, '--token', ann.authorization.slice(7)])
  t.strictSame(JSON.parse(stdout).proposals.map(({ id }: { id: number }) => id), ids.toReversed())
})

t.test('ends pages of tokens and of the audit log at their size', async (t) => {
  const read = Array.from({ length: 20 }, (_, at) => `acme/${String(at).padEnd(60, 'x')}`)
  for (const name of ['x1', 'x2']) await node.post('/tokens', { name, read }, admin)
  matches(t, (await node.get('/tokens?after=x', admin)).body, { tokens: [{ name: 'x1' }], next: 'x1' })
  const { records, next } = (await node.get('/audit', admin)).body
  matches(t, records, [{ target: 'x2' }])
  matches(t, (await node.get(`/audit?before=${next}`, admin)).body.records, [{ target: 'x1' }])
})

t.test('refuses a rollout whose copies in the rings are too large', async (t) => {
  const children = Array.from({ length: 17 }, (_, at) => `acme/production/s${at}`)
  const changes = [
    { type: 'collection-update', tenant: 'acme/production', collection: 'env', shared: true },
    ...children.flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'tenant-create', tenant: `${tenant}/canary`, ring: true }]),
  ]
  await node.post('/imports', { changes }, admin)
  const body = { changes: [put('LARGE', 'x'.repeat(2_000_000))], stages: [{ ring: 'canary', seconds: 1 }] }
  matches(t, (await node.post('/imports', body, admin)).body, { code: 'PROPOSAL_TOO_LARGE', limit: /in all its rings/ })
})

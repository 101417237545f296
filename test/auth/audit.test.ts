import t from 'tap'
import { allRights, auditRecordsMax } from '../../model/access.ts'
import type { Command } from '../../model/types.ts'
import { Database } from '../../storage/database/database.ts'
import { readAudit } from '../../storage/read/access.ts'
import { accessKey, encodeAccessItem } from '../../storage/rows/access.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { secure } from './secured.ts'

t.test('records who changed tokens, rules, settings, hooks and members', async (t) => {
  const { node, admin, create } = await secure(t)
  const ops = await create('ops', { admin: true })
  const hook = { name: 'check', url: 'http://127.0.0.1:9/secret-path?key=secret-query', headers: { authorization: 'secret-header' } }
  const member = '00000000000000aa'
  await node.put('/rules/user:ann', { admin: true }, ops)
  await node.delete('/rules/user:ann', ops)
  await node.put('/cluster/settings', { historyDays: 7, electionMs: 1000, webhooks: [hook] }, ops)
  await node.put('/cluster/settings', { webhooks: [{ ...hook, headers: { authorization: 'secret-other' } }] }, ops)
  await node.put('/cluster/settings', { webhooks: [], tenants: Array.from({ length: 2000 }, (_, at) => ({ tenant: `t${at}`, keysMax: 1 })) }, ops)
  t.equal((await node.put('/cluster/settings', { electionMs: 150 }, ops)).status, 400)
  await node.post('/cluster/members?wait=0', { id: member, role: 'replica', peerAddress: '127.0.0.1:9', apiAddress: '127.0.0.1:9' }, ops)
  await node.delete(`/cluster/members/${member}?wait=0`, ops)
  await node.post('/tokens/ops/rotate', {}, admin)
  await node.delete('/tokens/ops', admin)
  const { text, body: { records } } = await node.get('/audit', admin)
  t.strictSame(records.map(({ identity, action, target }: Record<string, string>) => `${identity} ${action} ${target}`).reverse().slice(-13), [
    'null auth-enable admin', 'token:admin token-create ops', 'token:ops rule-set user:ann', 'token:ops rule-delete user:ann',
    'token:ops settings-update historyDays', 'token:ops hook-set check', 'token:ops hook-set check', 'token:ops settings-update tenants',
    'token:ops hook-delete check', `token:ops member-add ${member}`, `token:ops member-remove ${member}`, 'token:admin token-rotate ops',
    'token:admin token-revoke ops',
  ])
  t.strictSame(records[8].details, { from: null, to: 7 })
  t.ok(Date.parse(records[0].timestamp) >= Date.parse(records[12].timestamp))
  t.notMatch(text, /secret-/)
  t.ok(text.length < 8000, 'shortens large details')
  const { next } = (await node.get('/audit?limit=2', admin)).body
  t.strictSame((await node.get(`/audit?before=${next}`, admin)).body, { records: records.slice(2), next: null })
})

t.test('drops the oldest record of a full log, and tokens that expired long ago', async (t) => {
  const store = new MemoryStore()
  const batch = store.batch()
  for (const id of [1, 2, 3, auditRecordsMax - 3]) {
    const item = { audit: { id, timestamp: 0, revision: 0, identity: null, action: 'hook-delete' as const, target: '', details: {} } }
    batch.put('catalog', accessKey(item), encodeAccessItem(item))
  }
  await Database.open(store)
  await batch.write()
  const database = await Database.open(store)
  const day = 86_400_000
  const creation = (name: string, expiresAt: number, epoch: number): Command => ({
    kind: 'access', timestamp: 10 * day, epoch, change: { action: 'token-create', token: { name, rights: allRights, hash: name, expiresAt, creator: null, createdAt: 0 } },
  })
  const commands: Command[] = [{ kind: 'cluster-version', timestamp: 1, version: 2 }, creation('old', day, 0), creation('recent', 9 * day, 1), creation('new', 11 * day, 1)]
  await database.apply(commands.map((command, at) => ({ index: at + 1, term: 1, command })))
  t.strictSame(database.access.tokenNames, ['new', 'recent'])
  const found: string[] = []
  for await (const { id, action } of readAudit(database.store)) found.push(id > 3 ? action : String(id))
  t.strictSame(found, ['token-expire', 'token-create', 'token-create', 'token-create', 'hook-delete', '3', '2'])
})

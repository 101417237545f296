import t from 'tap'
import {
  allRights, auditRecordsMax, tokensMax, type AccessChange, type AuditRecord, type TokenRecord,
} from '../../model/access.ts'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import type { Command } from '../../model/types.ts'
import { TokenSweeper } from '../../plugins/retention/token-sweeper.ts'
import { RestoredAccess } from '../../storage/backup/access-lines.ts'
import { Database } from '../../storage/database/database.ts'
import { readAudit } from '../../storage/read/access.ts'
import { accessKey, encodeAccessItem } from '../../storage/rows/access.ts'
import { AuditIndex } from '../../storage/rows/audit-index.ts'
import { applyAll } from '../support/database/filled-database.ts'
import { matches } from '../support/matches.ts'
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

t.test('drops the records of a token that fills the log, also after a restart and in a restore', async (t) => {
  const store = new MemoryStore()
  await Database.open(store)
  const item = (id: number, identity: string): { audit: AuditRecord } => (
    { audit: { id, timestamp: 0, revision: 0, identity, action: 'token-rotate', target: '', details: {} } })
  const items = Array.from({ length: auditRecordsMax - 2 }, (_, at) => item(at + 1, at < 2 ? 'ann' : 'token:greedy'))
  const batch = store.batch()
  for (const each of items) batch.put('catalog', accessKey(each), encodeAccessItem(each))
  await batch.write()
  const token = (name: string): TokenRecord => ({
    name, rights: { ...allRights, admin: false }, hash: name, expiresAt: null, creator: null, createdAt: 0,
  })
  const child = { ...token('child'), parent: 'greedy', creator: 'token:greedy' }
  async function apply (change: AccessChange, author: string): Promise<void> {
    const database = await Database.open(store)
    await applyAll(database, [
      { kind: 'cluster-version', timestamp: 1, version: 3 },
      { kind: 'access', timestamp: 1, epoch: database.access.epoch, change, author },
    ])
  }
  await apply({ action: 'token-create', token: token('greedy') }, 'ann')
  await apply({ action: 'token-create', token: child }, 'token:greedy')
  await apply({ action: 'token-rotate', token: child }, 'token:child')
  await apply({ action: 'token-revoke', name: 'greedy' }, 'ann')
  async function recordsOf (source: MemoryStore): Promise<AuditRecord[]> {
    const records: AuditRecord[] = []
    for await (const record of readAudit(source)) records.push(record)
    return records.reverse()
  }
  const records = await recordsOf(store)
  t.equal(records.length, auditRecordsMax)
  t.strictSame(records.slice(0, 3).map(({ id }) => id), [1, 2, 5])
  matches(t, records.at(-2), { identity: 'token:child', root: 'token:greedy' })

  const [restored, target] = [new RestoredAccess(), new MemoryStore()]
  for (const line of [...items, ...records.slice(-5).map((audit) => ({ audit }))]) restored.add(line)
  const rows = target.batch()
  restored.write(rows)
  await rows.write()
  t.equal((await recordsOf(target)).map(({ id }) => id).join(), records.map(({ id }) => id).join())
})

t.test('drops the oldest record if no caller has a tenth of the log', async (t) => {
  const index = new AuditIndex()
  for (let id = 1; id <= auditRecordsMax; id++) {
    const identity = id > 0.9 * auditRecordsMax ? 'ann' : `job${id}`
    index.add({ id, timestamp: 0, revision: 0, identity, action: 'token-create', target: '', details: {} })
  }
  t.strictSame(index.displacedBy(2), [1, 2])
})

t.test('deletes a token a week after its end, unless it gets a new lifetime first', async (t) => {
  const database = await Database.open(new MemoryStore())
  const day = 86_400_000
  const change = (action: 'token-create' | 'token-rotate', name: string, days: number): Promise<void> => {
    const token = { name, rights: allRights, hash: name, expiresAt: days * day, creator: null, createdAt: 0 }
    return applyAll(database, [{ kind: 'access', timestamp: 1, epoch: database.access.epoch, change: { action, token } }])
  }
  await applyAll(database, [{ kind: 'cluster-version', timestamp: 1, version: 2 }])
  for (const [name, days] of [['old', 1], ['renewed', 1], ['recent', 9]] as const) await change('token-create', name, days)
  const sweeper = new TokenSweeper(database)
  t.equal(sweeper.next(10 * day), null, 'version 2 has no such command')
  await applyAll(database, [{ kind: 'cluster-version', timestamp: 1, version: 3 }])
  const sweep = sweeper.next(10 * day)!
  await change('token-rotate', 'renewed', 20)
  await applyAll(database, [decodeCommand(encodeCommand({ ...sweep, timestamp: 10 * day } as Command))])
  t.strictSame(database.access.tokenNames, ['recent', 'renewed'])
  database.access.places.add('token:greedy', tokensMax)
  t.not(sweeper.next(10 * day), null, 'a full table is searched at once')
  t.equal(sweeper.next(10 * day + 1000), null, 'but not every second')
})

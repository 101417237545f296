import t from 'tap'
import { BinaryWriter } from '../../lib/binary.ts'
import { chainChecksum, checksumOf } from '../../storage/rows/checksum.ts'
import { Database } from '../../storage/database/database.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import type { RowOperation } from '../../storage/rows/store.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { addTimestamp } from '../../model/command.ts'
import type { Command, CommandDraft, Operation } from '../../model/types.ts'
import { stepWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import { applyAll, filled, someCommands } from '../support/database/filled-database.ts'
import { startProposal } from '../support/database/start-proposal.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { write } from '../support/store/helpers.ts'

t.test('different lists of commands have different checksums', async (t) => {
  const seen = new Map<string, string>()
  const put = (key: string, data: string): Command => ({
    kind: 'write', timestamp: 2000, compare: [], then: [{ type: 'put', tenant: 'a', collection: 'c', key, data: Buffer.from(data) }],
  })
  const variants: Record<string, Command[]> = {
    nothing: [],
    'one key': [put('k', '1')],
    'another value': [put('k', '2')],
    'another key': [put('l', '1')],
    'two keys': [put('k', '1'), put('l', '1')],
    'two keys in a different order': [put('l', '1'), put('k', '1')],
    'a key that was created and deleted': [put('k', '1'), { ...put('k', '1'), then: [{ type: 'delete', tenant: 'a', collection: 'c', key: 'k' }] } as Command],
    settings: [{ kind: 'settings', timestamp: 1, settings: { historyChanges: 1, heartbeatMs: 1, electionMs: 2 } }],
    'a node': [{ kind: 'node', timestamp: 1, id: 'n2', role: 'voter', peerAddress: '', apiAddress: '' }],
    'a trimmed history': [{ kind: 'trim', timestamp: 1, firstRevision: 2 }],
  }
  for (const [what, commands] of Object.entries(variants)) {
    const database = await filled(new MemoryStore(), 1)
    await applyAll(database, commands)
    const { value, index, revision } = database.checksum
    t.match(value, /^[0-9a-f]{8}$/)
    t.strictSame({ index, revision }, { index: database.applied.index, revision: database.revision })
    t.equal(seen.get(value), undefined, `${what} has the same checksum as ${seen.get(value)}`)
    seen.set(value, what)
  }
})

t.test('covers the content of guards, marks and proposals', async (t) => {
  const put = (data: string): Operation => ({ type: 'put', tenant: 'a', collection: 'c', key: 'k', data: Buffer.from(data) })
  const drafts: Record<string, (text: string, database: Database) => CommandDraft | Promise<CommandDraft>> = {
    protection: (text) => ({ kind: 'guard', tenant: 'a', change: { action: 'protect', stages: [], exempt: [text] } }),
    freeze: (reason) => ({ kind: 'guard', tenant: 'a', change: { action: 'freeze', reason } }),
    mark: (content) => ({ kind: 'write', compare: [], then: [], mark: { tenant: 'a', kind: 'git', ifVersion: 0, content } }),
    proposal: (text, database) => startProposal(database, [put(text)], []),
    async step (reason, database) {
      await applyAll(database, [addTimestamp(await startProposal(database, [put('1')], []), 2000, 0)])
      return stepWrite(database.proposals.byId.get(1)!, { state: 'rejected', event: { type: 'rejected', reason } })
    },
  }
  for (const [what, draftOf] of Object.entries(drafts)) {
    const checksums = new Set<string>()
    for (const text of ['1', '2']) {
      const database = await filled(new MemoryStore(), 1)
      await applyAll(database, [{ kind: 'cluster-version', timestamp: 2000, version: supportedClusterVersion }])
      await applyAll(database, [addTimestamp(await draftOf(text, database), 2000, 0)])
      checksums.add(database.checksum.value)
    }
    t.equal(checksums.size, 2, what)
  }
})

t.test('an entry without a command does not change the checksum', async (t) => {
  const database = await filled(new MemoryStore(), 1)
  const before = database.checksum
  await database.apply([{ index: before.index + 1, term: 4, command: null }])
  t.strictSame(database.checksum, { ...before, index: before.index + 1 })
})

t.test('calculates different checksums for similar operations', async (t) => {
  const bytes = (text: string): Buffer => Buffer.from(text)
  const long = 'x'.repeat(200_000)
  const variants: RowOperation[][] = [
    [],
    [{ family: 'entries', key: bytes('ab'), value: bytes('c') }],
    [{ family: 'entries', key: bytes('a'), value: bytes('bc') }],
    [{ family: 'catalog', key: bytes('a'), value: bytes('bc') }],
    [{ family: 'entries', key: bytes('a'), value: null }],
    [{ family: 'entries', key: bytes('a'), value: bytes('') }],
    [{ family: 'entries', range: { start: bytes('a'), end: bytes('bc') } }],
    [{ family: 'entries', key: bytes('a'), value: bytes(long) }],
    [{ family: 'entries', key: bytes(long), value: bytes('a') }],
    [{ family: 'entries', key: bytes('a'), value: bytes(long) }, { family: 'entries', key: bytes('a'), value: null }],
    Array.from({ length: 1000 }, (_, at) => ({ family: 'entries', key: bytes(`${at}`), value: bytes('x'.repeat(at)) })),
  ]
  const found = variants.map((operations) => chainChecksum(operations, 7))
  t.equal(new Set(found).size, variants.length)
  t.equal(found[0], 7)
  for (const operations of variants) {
    const [head, tail] = [operations.slice(0, 500), operations.slice(500)]
    t.equal(chainChecksum(tail, chainChecksum(head, 7)), chainChecksum(operations, 7), 'a single call returns the same checksum')
  }
})

t.test('starts the checksum at 0 for a database from a release without checksums', async (t) => {
  const store = new MemoryStore()
  await filled(store, 1)
  await write(store, (batch) => {
    batch.put('meta', metaKeys.applied, new BinaryWriter().u64(6).u64(3).u64(3).u64(1004).u64(1).finish())
  })
  const database = await Database.open(store)
  t.strictSame(database.checksum, { index: 6, revision: 3, value: '00000000' })
  await applyAll(database, someCommands(2).slice(-1))
  t.not(database.checksum.value, '00000000')
})

t.test('databases that differ in one row have different checksums', async (t) => {
  const [first, second] = [new MemoryStore(), new MemoryStore()]
  const { applied, revision } = await filled(first, 3)
  await filled(second, 3)
  const expected = await checksumOf(await first.view())
  t.strictSame(await checksumOf(await second.view()), expected)
  matches(t, expected, { index: applied.index, revision, value: /^[0-9a-f]{8}$/ })
  await write(second, (batch) => batch.put('tags', Buffer.from('x'), Buffer.alloc(0)))
  t.not((await checksumOf(await second.view())).value, expected.value)
})

import assert from 'node:assert/strict'
import { test } from 'tap'
import { readBackup } from '../../formats/backup/read.ts'
import { versionRefusal } from '../../model/cluster-version.ts'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import type { Command, CommandDraft, Operation } from '../../model/types.ts'
import { stepWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database, type CommittedEntry } from '../../storage/database/database.ts'
import { readAuditIndex } from '../../storage/read/access.ts'
import { proposalRows } from '../../storage/rows/proposals.ts'
import type { Store } from '../../storage/rows/store.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { createPart } from '../support/backup/create-part.ts'
import { version4 } from '../support/database/arbitrary-proposals.ts'
import { allRows, streamed } from '../support/database/filled-database.ts'
import { startProposal } from '../support/database/start-proposal.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'

const places: Operation[] = [{ type: 'tenant-create', tenant: 'b' }, { type: 'collection-create', tenant: 'b', collection: 'c' }]
const event: CommandDraft = { kind: 'write', compare: [], then: [{ type: 'put', data: Buffer.from('1') }] }

const steps = fc.array(fc.record({
  action: fc.constantFrom('propose', 'propose', 'close', 'close', 'watch', 'erase', 'erase', 'erase'),
  age: fc.nat({ max: 1 }),
  then: fc.constantFrom('continue', 'write', 'restart', 'image', 'backup', 'backup'),
}), { maxLength: 25, size: 'max' })

test('needs cluster version 4', async (t) => {
  t.equal(versionRefusal({ kind: 'proposal-erase', id: 1, author: 'ann' }, 3)?.code, 'CLUSTER_VERSION_TOO_LOW')
})

test('erases exactly the chosen proposals that have ended, also in followers, snapshots and continued backups', async (t) => {
  await holds(t, fc.asyncProperty(steps, async (list) => {
    const rows = new MemoryRows()
    const log: CommittedEntry[] = []
    const states: Array<'active' | 'watched' | 'closed' | 'erased'> = []
    const parts: Buffer[] = []
    let continued: { revision: number, clusterId: string } | null = null
    let database = await Database.open(new MemoryStore(rows))
    const apply = async (draft: CommandDraft): Promise<string> => {
      const command = decodeCommand(encodeCommand({ ...draft, timestamp: 1000 + log.length } as Command))
      log.push({ index: log.length + 1, term: 1, command })
      const [outcome] = await database.apply(log.slice(-1))
      return outcome!.ok ? 'ok' : outcome!.code
    }
    const backUp = async (): Promise<void> => {
      parts.push(await createPart(database, { continued }))
      continued = { revision: database.revision, clusterId: 'a' }
    }
    for (const draft of [{ kind: 'bootstrap', clusterId: 'a' } as const, version4, { ...event, then: places }]) await apply(draft)
    for (const { action, age, then } of list) {
      const id = Math.max(1, states.length - age)
      const [state, record] = [states[id - 1], database.proposals.byId.get(id)]
      if (action === 'propose') {
        const secret = `secret-${states.push('active')}-`
        const put: Operation = { type: 'put', tenant: 'b', collection: 'c', key: 'k', tags: [secret], data: Buffer.from(`"${secret}"`) }
        assert.equal(await apply(await startProposal(database, [put], [{ ring: '5%', seconds: 60 }])), 'ok')
      } else if (action === 'erase') {
        const codes = { active: 'PROPOSAL_STATE', watched: 'PROPOSAL_STATE', closed: 'ok', erased: 'ok' }
        assert.equal(await apply({ kind: 'proposal-erase', id, author: 'root' }), state ? codes[state] : 'PROPOSAL_NOT_FOUND')
        if (state === 'closed') states[id - 1] = 'erased'
      } else if (state === 'active' || state === 'watched') {
        assert.equal(await apply(ending(record!, action === 'watch')), 'ok')
        states[id - 1] = action === 'watch' ? 'watched' : 'closed'
      }
      if (then === 'write' || then === 'backup') await apply(event)
      if (then === 'backup') await backUp()
      if (then === 'image') await installImage(database, (await createImage(await database.store.view())).chunks)
      if (then === 'restart') database = await database.close().then(() => Database.open(new MemoryStore(rows)))
    }
    await backUp()
    const restored = new MemoryRows()
    await restoreBackup(new MemoryStore(restored), readBackup(streamed(parts)), { now: 1_000_000 })
    const follower = await Database.open(new MemoryStore())
    await follower.apply(log)
    for (const each of [follower, database]) await each.flush()
    assert.deepEqual(await allRows(follower.store), await allRows(database.store))
    const kept = states.flatMap((state, at) => state === 'erased' ? [] : `secret-${at + 1}-`)
    assert.deepEqual(await secretsIn(database.store), new Set(kept))
    assert.deepEqual(await secretsIn(new MemoryStore(restored)), new Set(kept))
    assert.equal((await readAuditIndex(database.store)).lastId, states.length - kept.length)
  }), { numRuns: 40 })
})

/** Returns the step that applies a rollout, or ends it with texts that quote its value. */
function ending (record: ProposalRecord, isWatched: boolean): CommandDraft {
  const rollout = { ...record.rollout!, watchSeconds: 60 }
  if (isWatched) return stepWrite(record, { state: 'applied', rollout })
  const secret = `secret-${record.id}-`
  const outcome = { result: 'bad', summary: secret } as const
  return stepWrite(record, { state: 'undone', event: { type: 'undone', reason: secret }, rollout: { ...rollout, outcome } })
}

async function secretsIn (store: Store): Promise<Set<string>> {
  let text = ''
  for await (const { value } of store.scan('catalog', proposalRows)) text += value.toString()
  return new Set(text.match(/secret-\d+-/g))
}

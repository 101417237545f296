/* Which tenant a mark belongs to. test/tree/marks.test.ts covers the routes. */
import assert from 'node:assert/strict'
import t from 'tap'
import type { MarkChange } from '../../model/mark.ts'
import type { Command, CommandDraft, Operation, WriteDraft } from '../../model/types.ts'
import { abortWrite, finalWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import { Database } from '../../storage/database/database.ts'
import { readMark } from '../../storage/read/marks.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import { startProposal } from '../support/database/start-proposal.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const create = (tenant: string): Operation => ({ type: 'tenant-create', tenant })
const remove = (tenant: string): Operation => ({ type: 'tenant-delete', tenant })
const rename = (tenant: string, name: string): Operation => ({ type: 'tenant-rename', tenant, name })
const write = (...then: Operation[]): WriteDraft => ({ kind: 'write', compare: [], then })
const markFor = (tenant: string): MarkChange => ({ tenant, kind: 'git', ifVersion: 0, content: 'AAAA' })
const marked = (tenant: string, ...then: Operation[]): WriteDraft => ({ ...write(...then), mark: markFor(tenant) })
const version = (version: number): CommandDraft => ({ kind: 'cluster-version', version })

async function setUp (clusterVersion: number) {
  const database = await Database.open(new MemoryStore())
  async function apply (...drafts: CommandDraft[]): Promise<void> {
    for (const draft of drafts) {
      const command = { ...draft, timestamp: 1000 } as Command
      const [outcome] = await database.apply([{ index: database.applied.index + 1, term: 3, command }])
      assert.ok(outcome!.ok, JSON.stringify(outcome))
    }
    await database.waitForWrites()
  }
  const contentOf = async (tenant: string) => (await readMark(database, { tenant, kind: 'git' })).content
  await apply(version(clusterVersion))
  return { database, apply, contentOf }
}

t.test('keeps the marks of version 4 with their names, and assigns them at the step to version 5', async (t) => {
  const { apply, contentOf } = await setUp(4)
  await apply(
    write(create('kept')), marked('kept'),
    marked('new/child', create('new'), create('new/child')),
    marked('deleted', create('deleted')), write(remove('deleted')),
    marked('again', create('again')), write(remove('again'), create('again')),
    write(create('other'), create('other/child')),
    marked('taken/child', create('taken'), create('taken/child')),
    write(rename('taken', 'moved'), rename('other', 'taken'))
  )
  const contents = () => Promise.all(['kept', 'new/child', 'deleted', 'again', 'taken/child'].map(contentOf))
  t.strictSame(await contents(), Array(5).fill('AAAA'))
  await apply(version(5))
  t.strictSame(await contents(), ['AAAA', 'AAAA', '', null, null])
})

for (const firstVersion of [4, 5]) {
  for (const isAborted of [false, true]) {
    const result = isAborted ? 'no later tenant after its abort' : 'the tenant that it creates'
    t.test(`gives the mark of a rollout of version ${firstVersion} to ${result}`, async (t) => {
      const { database, apply, contentOf } = await setUp(firstVersion)
      const place = { tenant: 'a', collection: 'c' }
      await apply(write(create('a'), { type: 'collection-create', ...place }))
      const then: Operation[] = [{ type: 'put', ...place, key: 'k', data: Buffer.from('1') }, create('b')]
      await apply({ ...await startProposal(database, then, [{ ring: '50%', seconds: 0 }]), mark: markFor('b') }, version(5))
      t.equal(await contentOf('b'), 'AAAA')
      const record = database.proposals.byId.get(1)!
      const content = await readProposalContent(database.store, 1)
      if (isAborted) await apply(abortWrite(record, { reason: 'rejected' }), write(create('b')))
      else await apply(finalWrite(record, content, { state: 'applied', event: { type: 'finished' } }))
      t.equal(await contentOf('b'), isAborted ? null : 'AAAA')
    })
  }
}

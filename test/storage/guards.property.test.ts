import assert from 'node:assert/strict'
import { test } from 'tap'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import type { Command, CommandDraft, Operation } from '../../model/types.ts'
import { Database, type CommittedEntry } from '../../storage/database/database.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { version4 } from '../support/database/arbitrary-proposals.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'

/** Each tenant shares its collection with the next one. */
const line = ['a', 'a/b', 'a/b/c']
const places = line.flatMap((tenant): Operation[] => [
  { type: 'tenant-create', tenant },
  { type: 'collection-create', tenant, collection: 'c' },
  { type: 'collection-update', tenant, collection: 'c', data: Buffer.from('{"shared":true}') },
])
const setup: CommandDraft[] = [{ kind: 'bootstrap', clusterId: 'a' }, version4, { kind: 'write', compare: [], then: places }]

const steps = fc.array(fc.record({
  action: fc.constantFrom('put', 'put', 'put', 'delete', 'repair', 'protect', 'unprotect', 'freeze', 'unfreeze'),
  depth: fc.nat(2),
  value: fc.nat(2),
  then: fc.constantFrom('continue', 'continue', 'restart', 'image'),
}), { maxLength: 30, size: 'max' })

class Model {
  values: Array<number | undefined> = [undefined, undefined, undefined]
  readonly protect = new Set<number>()
  readonly freeze = new Set<number>()

  /** Returns the code of the refusal. */
  write (depth: number, value: number | undefined, isRepair: boolean): string | undefined {
    if (value === undefined && this.values[depth] === undefined) return 'KEY_NOT_FOUND'
    const after = this.values.with(depth, value)
    const effective = (values: typeof after, at: number) => (
      values.slice(0, at + 1).findLast((each) => each !== undefined))
    const changed = [0, 1, 2].filter((at) => effective(this.values, at) !== effective(after, at))
    const reaches = (guards: Set<number>) => !isRepair && [...guards].some((top) => changed.some((at) => at >= top))
    if (reaches(this.freeze)) return 'TENANT_FROZEN'
    if (reaches(this.protect)) return 'STAGES_REQUIRED'
    this.values = after
    return undefined
  }
}

test('matches a model of protections and freezes, also with a cold cache and after snapshots', async (t) => {
  await holds(t, fc.asyncProperty(steps, async (list) => {
    const rows = new MemoryRows()
    const model = new Model()
    const log: CommittedEntry[] = []
    let database = await Database.open(new MemoryStore(rows))
    async function apply (draft: CommandDraft): Promise<string | undefined> {
      const command = decodeCommand(encodeCommand({ ...draft, timestamp: 1000 + log.length } as Command))
      log.push({ index: log.length + 1, term: 1, command })
      const outcome = (await database.apply(log.slice(-1)))[0]!
      return outcome.ok ? undefined : outcome.code
    }
    for (const draft of setup) assert.equal(await apply(draft), undefined)
    for (const { action, depth, value, then } of list) {
      const tenant = line[depth]!
      if (action === 'put' || action === 'delete' || action === 'repair') {
        const place = { tenant, collection: 'c', key: 'k' }
        const operation: Operation = action === 'delete' ? { type: action, ...place } : { type: 'put', ...place, data: Buffer.from(`${value}`) }
        const code = await apply({ kind: 'write', compare: [], then: [operation], ...action === 'repair' && { repair: { aborts: [] } } })
        assert.equal(code, model.write(depth, action === 'delete' ? undefined : value, action === 'repair'))
      } else {
        const stages = [{ ring: '5%', seconds: 1 }]
        const change = action === 'protect' ? { action, stages, exempt: [] } : action === 'freeze' ? { action, reason: 'r' } : { action }
        assert.equal(await apply({ kind: 'guard', tenant, change }), undefined)
        model[action.endsWith('freeze') ? 'freeze' : 'protect'][action.startsWith('un') ? 'delete' : 'add'](depth)
      }
      if (then === 'image') await installImage(database, (await createImage(await database.store.view())).chunks)
      if (then === 'restart') database = await database.close().then(() => Database.open(new MemoryStore(rows)))
    }
    const follower = await Database.open(new MemoryStore())
    await follower.apply(log)
    assert.deepEqual([follower.revision, follower.checksum], [database.revision, database.checksum])
  }), { numRuns: 60 })
})

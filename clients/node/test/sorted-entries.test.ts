import t from 'tap'
import fc, { holds } from '../../../test/support/fast-check.ts'
import { Entry } from '../src/entry.ts'
import { SortedEntries } from '../src/sorted-entries.ts'

const key = fc.oneof(fc.string({ maxLength: 3 }), fc.integer({ min: 0, max: 2000 }).map(String))
const write = fc.record({ key, isDelete: fc.boolean() })

t.test('has the same content as a sorted map, and old versions do not change', async (t) => {
  const keysAndWrites = [fc.array(key, { maxLength: 1500, size: 'max' }), fc.array(write, { maxLength: 1500, size: 'max' })] as const
  await holds(t, fc.property(...keysAndWrites, key, (keys, writes, from) => {
    const model = new Map(keys.map((each) => [each, new Entry(each, '0', 0, 0)]))
    const first = SortedEntries.from(model.values())
    const firstKeys = keysOf(first)
    let list = first
    writes.forEach(({ key, isDelete }, revision) => {
      const entry = isDelete ? null : new Entry(key, '1', revision, 0)
      list = list.with(key, entry)
      if (entry === null) model.delete(key)
      else model.set(key, entry)
    })
    const expected = [...model.keys()].sort()
    return list.size === model.size &&
      String(keysOf(list)) === String(expected) &&
      String(keysOf(list, from)) === String(expected.filter((each) => each >= from)) &&
      [...keys, from].every((each) => list.get(each) === model.get(each)) &&
      String(keysOf(first)) === String(firstKeys)
  }), { numRuns: 50 })
})

function keysOf (list: SortedEntries, from?: string): string[] {
  return [...list.values(from)].map(({ key }) => key)
}

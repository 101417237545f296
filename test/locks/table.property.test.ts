import { test } from 'tap'
import { modes, LockTable, type Hold, type Lock } from '../../plugins/locks/table.ts'
import fc, { holds } from '../support/fast-check.ts'
import { LockModel, withParents } from './model.ts'

const name = fc.constantFrom('a', 'b')

/** Generates a tenant, a collection or a key to lock. All of them use the same two names, which causes conflicts. */
const place: fc.Arbitrary<Omit<Lock, 'mode'>> = fc.oneof(
  fc.record({ tenant: fc.array(name, { minLength: 1, maxLength: 3 }) }),
  fc.record({ tenant: fc.array(name, { minLength: 1, maxLength: 2 }), collection: name }),
  fc.record({ tenant: fc.array(name, { minLength: 1, maxLength: 2 }), collection: name, key: name })
)

const lock: fc.Arbitrary<Lock> = fc.tuple(place, fc.constantFrom(...Object.values(modes)))
  .map(([where, mode]) => ({ ...where, mode }))

/** Generates the locks of a batch. They share the array for the tenant, and need larger hash tables. */
const batch: fc.Arbitrary<Lock[]> = fc.array(fc.record({
  collection: name, key: fc.constantFrom(...'abcdefghijklmnop'), mode: fc.constantFrom(modes.S, modes.X),
})).map((keys) => {
  const tenant = ['a']
  return keys.map((key) => ({ tenant, ...key }))
})

const step = fc.oneof(
  { weight: 1, arbitrary: fc.record({ acquire: batch }) },
  { weight: 3, arbitrary: fc.record({ acquire: fc.array(lock, { maxLength: 3 }) }) },
  { weight: 2, arbitrary: fc.record({ release: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ releaseInCallback: fc.nat() }) }
)

class Player {
  readonly table = new LockTable<number>()
  readonly model = new LockModel()
  readonly holds = new Map<number, Hold<number>>()
  readonly granted = new Set<number>()
  /** Whether each hold is released in its onGranted callback. */
  releasesInCallback = false
  #id = 0

  acquire (locks: Lock[]): void {
    const id = this.#id++
    const hold = this.table.acquire(locks, id, () => {
      if (this.granted.has(id)) throw new Error(`${id} was granted twice`)
      this.granted.add(id)
      if (this.releasesInCallback) this.release(id)
    })
    this.holds.set(id, hold)
    this.model.acquire({ id, locks })
    if (hold.blocked === 0) this.granted.add(id)
  }

  release (id: number): void {
    const hold = this.holds.get(id)!
    this.holds.delete(id)
    this.granted.delete(id)
    this.model.release(id)
    this.table.release(hold)
    // Releasing a hold again must have no effect.
    this.table.release(hold)
  }
}

test('grants the same locks as the model', async (t) => {
  await holds(t, fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
    const player = new Player()
    for (const each of steps) {
      const ids = [...player.holds.keys()]
      if ('acquire' in each) player.acquire(each.acquire)
      else if (ids.length > 0) {
        player.releasesInCallback = 'releaseInCallback' in each
        player.release(ids[('release' in each ? each.release : each.releaseInCallback) % ids.length]!)
      }
      const granted = [...player.granted].sort((a, b) => a - b)
      if (String(granted) !== String(player.model.granted)) {
        throw new Error(`granted holds: ${String(granted)}, expected: ${String(player.model.granted)}`)
      }
      for (const [id, hold] of player.holds) if ((hold.blocked === 0) !== player.granted.has(id)) throw new Error(`${id} was not notified`)
    }
  }), { numRuns: 2000 })
})

test('reports the same holders and waiters as the model', async (t) => {
  await holds(t, fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
    const player = new Player()
    for (const each of steps) {
      const ids = [...player.holds.keys()]
      if ('acquire' in each) player.acquire(each.acquire)
      else if (ids.length > 0) player.release(ids[('release' in each ? each.release : each.releaseInCallback) % ids.length]!)
    }
    const ids = (those: { owner: number }[]): number[] => those.map(({ owner }) => owner)
    const shown = Object.fromEntries(player.table.resources().map(({ resource: where, holders, waiters }) => (
      [withParents(where).at(-1)!, { holders: ids(holders), waiters: ids(waiters) }])))
    const sorted = (resources: object): string => (
      JSON.stringify(Object.entries(resources).sort(([a], [b]) => a < b ? -1 : 1)))
    const [seen, expected] = [sorted(shown), sorted(player.model.resources)]
    if (seen !== expected) throw new Error(`found ${seen}, expected ${expected}`)
  }), { numRuns: 1000 })
})

const several = fc.array(fc.array(lock, { minLength: 1, maxLength: 3 }), { maxLength: 30 })

test('grants every hold after earlier holds are released, and leaves the table empty', async (t) => {
  await holds(t, fc.property(several, fc.nat(), (all, seed) => {
    const player = new Player()
    for (const locks of all) player.acquire(locks)
    for (let left = all.length, at = seed; left > 0; left--, at += seed) {
      const granted = [...player.granted]
      if (granted.length === 0) throw new Error('holds wait, but none is granted')
      player.release(granted[at % granted.length]!)
    }
    if (player.table.nodes !== 0 || player.table.size !== 0) throw new Error(`${player.table.nodes} nodes are left`)
  }), { numRuns: 1000 })
})

test('keeps the order of conflicting locks, and grants independent ones', (t) => {
  const table = new LockTable<string>()
  const order: string[] = []
  const acquire = (owner: string, ...locks: Lock[]): Hold<string> => {
    const hold = table.acquire(locks, owner, () => { order.push(owner) })
    if (hold.blocked === 0) order.push(owner)
    return hold
  }
  const key = (collection: string, name: string, mode: Lock['mode'] = modes.X): Lock => ({ tenant: ['acme'], collection, key: name, mode })
  const first = acquire('writer', key('c', 'k'))
  const deletion = acquire('deletion of the collection', { tenant: ['acme'], collection: 'c', mode: modes.X })
  const late = acquire('late writer', key('c', 'other'))
  const reader = acquire('late reader', key('c', 'k', modes.S))
  acquire('writer elsewhere', key('d', 'k'))
  acquire('writer of another tenant', { ...key('c', 'k'), tenant: ['acme', 'below'] })
  t.strictSame(order.splice(0), ['writer', 'writer elsewhere', 'writer of another tenant'])
  table.release(first)
  t.strictSame(order.splice(0), ['deletion of the collection'])
  table.release(deletion)
  t.strictSame(order.splice(0), ['late writer', 'late reader'], 'grants both waiting locks when the deletion ends')
  acquire('rename', { tenant: ['acme'], mode: modes.X })
  table.release(late)
  table.release(reader)
  t.strictSame(order, [], 'the rename waits for locks inside the tenant')
  const ofTenant = table.resources().find(({ resource: { tenant, collection } }) => (
    tenant.length === 1 && collection === undefined))
  t.strictSame(ofTenant, {
    resource: { tenant: ['acme'] },
    holders: [{ owner: 'writer elsewhere', modes: modes.IX }, { owner: 'writer of another tenant', modes: modes.IX }],
    waiters: [{ owner: 'rename', modes: modes.X }],
  })
  t.end()
})

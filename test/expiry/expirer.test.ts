import { test } from 'tap'
import { addTimestamp } from '../../model/command.ts'
import type { Command, Operation, Outcome, CommandDraft } from '../../model/types.ts'
import { Expirer } from '../../plugins/expiry/expirer.ts'
import { ExpiryClock } from '../../plugins/raft/runtime/expiry-clock.ts'
import { Database } from '../../storage/database/database.ts'
import { readValue } from '../../storage/read/values.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const lease = 'a'.repeat(16)
const place = { tenant: 'a', collection: 'c' }

/** A sole leader with a manual clock. */
class Leader {
  now = 0
  term = 0
  /** Runs before an expiry command reaches the log. */
  beforeExpiry = async (): Promise<void> => {}
  database!: Database
  expirer!: Expirer
  #clock!: ExpiryClock
  readonly #store = new MemoryStore()

  static async start (): Promise<Leader> {
    const leader = new Leader()
    await leader.restart()
    await leader.propose({ kind: 'cluster-version', version: 2 })
    await leader.write({ type: 'tenant-create', tenant: 'a' }, { type: 'collection-create', ...place })
    await leader.propose({ kind: 'lease-grant', lease: { id: lease, ttlSeconds: 10 } })
    return leader
  }

  async restart (): Promise<void> {
    await this.database?.waitForWrites()
    const database = this.database = await Database.open(this.#store)
    this.#clock = new ExpiryClock(database, () => this.now)
    this.expirer = new Expirer({
      database,
      leaderTime: () => this.#clock.read(this.term),
      readBarrier: async () => {},
      propose: async (draft) => {
        await this.beforeExpiry()
        return await this.propose(draft)
      },
    })
    await this.elect()
  }

  async elect (): Promise<void> {
    this.term++
    await this.#apply(null)
  }

  propose (draft: CommandDraft): Promise<Outcome> {
    return this.#apply(addTimestamp(draft, 1, 1))
  }

  write (...then: Operation[]): Promise<Outcome> {
    return this.#apply({ kind: 'write', timestamp: 1, expiryClock: this.#clock.read(this.term)!.clock, compare: [], then })
  }

  put (key: string, ttlSeconds: number): Promise<Outcome> {
    return this.write({ type: 'put', ...place, key, ttlSeconds })
  }

  async pass (ms: number): Promise<void> {
    await this.expirer.tick()
    this.now += ms
    await this.expirer.tick()
  }

  async has (key: string): Promise<boolean> {
    return await readValue(this.database.cache, 1, 2, key) !== null
  }

  get hasLease (): boolean {
    return this.database.leases.byId.has(lease)
  }

  async #apply (command: Command | null): Promise<Outcome> {
    const [outcome] = await this.database.apply([{ index: this.database.applied.index + 1, term: this.term, command }])
    this.#clock.observe()
    return outcome!
  }
}

test('deletes more keys than fit in one command, at their time and not before', async (t) => {
  const leader = await Leader.start()
  await leader.put('late', 60)
  await leader.pass(100)
  await leader.write(...Array.from({ length: 600 }, (_, at): Operation => ({ type: 'put', ...place, key: `k${at}`, ttlSeconds: 1 })))
  await leader.pass(1000)
  t.equal(leader.database.usage.total().keys, 601)
  await leader.pass(1)
  t.strictSame([leader.database.usage.total().keys, await leader.has('late')], [1, true])
})

test('keeps a value that is written after the leader has decided to delete its key', async (t) => {
  const leader = await Leader.start()
  await leader.put('k', 1)
  await leader.pass(1000)
  leader.beforeExpiry = async () => { await leader.put('k', 1) }
  await leader.pass(1)
  t.equal(await leader.has('k'), true)
})

test('ignores the decision of an earlier leader', async (t) => {
  const leader = await Leader.start()
  leader.beforeExpiry = () => leader.elect()
  await t.rejects(leader.pass(10_001), { code: 'NO_LEADER' })
  t.equal(leader.hasLease, true)
})

test('refuses a renewal once the end of the lease is decided', async (t) => {
  const leader = await Leader.start()
  let renewal!: Promise<void>
  leader.beforeExpiry = async () => {
    await null
    renewal = t.rejects(leader.expirer.renew(lease, {}), { code: 'LEASE_NOT_FOUND' }).then(() => {})
  }
  await leader.pass(10_001)
  await renewal
})

test('writes only the first renewal of a term to the log, and counts from the last', async (t) => {
  const leader = await Leader.start()
  await leader.elect()
  await leader.pass(11_000)
  const entries: number[] = []
  for (let renewal = 0; renewal < 3; renewal++) {
    const { index } = leader.database.applied
    await leader.expirer.renew(lease, {})
    await leader.pass(10_000)
    entries.push(leader.database.applied.index - index)
  }
  t.strictSame([entries, leader.hasLease], [[1, 0, 0], true])
  await leader.pass(1)
  t.equal(leader.hasLease, false)
})

test('ends a lease and a key although the leader changes every second', async (t) => {
  const leader = await Leader.start()
  await leader.put('k', 5)
  const ends = { key: 0, lease: 0 }
  for (let second = 1; second <= 20; second++) {
    await leader.elect()
    await leader.pass(1000)
    if (await leader.has('k')) ends.key = second + 1
    if (leader.hasLease) ends.lease = second + 1
  }
  t.strictSame(ends, { key: 6, lease: 13 })
})

test('does not count the time in which no node runs, and ends a key despite restarts', async (t) => {
  const leader = await Leader.start()
  await leader.put('k', 5)
  const exists: boolean[] = []
  for (let start = 0; start < 4; start++) {
    leader.now += 3_600_000
    await leader.restart()
    await leader.pass(1500)
    exists.push(await leader.has('k'))
  }
  t.strictSame(exists, [true, true, true, false])
})

test('ends an abandoned lease although the node restarts more often than its time', async (t) => {
  const leader = await Leader.start()
  const exists: boolean[] = []
  for (let start = 0; start < 3; start++) {
    await leader.restart()
    await leader.pass(5000)
    exists.push(leader.hasLease)
  }
  t.strictSame(exists, [true, true, false])
})

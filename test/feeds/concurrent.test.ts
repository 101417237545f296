import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { startNode } from '../support/node.ts'
import { seed } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'
import { Random } from '../support/random.ts'
import type { HistoryChange } from '../support/database/replay.ts'
import { StreamReader, type Framing } from './stream-reader.ts'
import { belongs, filters, prepare, queryOf, writeMany, type Filter } from './random-writes.ts'

const writers = 6
const writesEach = 120
/** Memory for the newest changes. This limit is low, so slow readers must read older changes from disk. */
const feedTailBytesMax = 64 * 1024

t.test('delivers every matching change exactly once and in order to each reader', async (t) => {
  const random = new Random(seed)
  const newRandom = (): Random => new Random(random.below(2 ** 32))
  const { app, url } = await startNode(t, { feedTailBytesMax })
  await prepare(app)

  const followers = filters.flatMap((filter) => [
    new Follower('pages', filter, (follower) => readPages(url, follower, newRandom(), 0)),
    new Follower('long polls', filter, (follower) => readPages(url, follower, newRandom(), 5)),
    new Follower('server-sent events', filter, (follower) => readStreams(t, url, follower, newRandom(), 'sse')),
    new Follower('lines', filter, (follower) => readStreams(t, url, follower, newRandom(), 'ndjson'))
  ])
  await Promise.all(Array.from({ length: writers }, () => writeMany(app, newRandom(), writesEach)))
  t.ok(app.feed.tail.firstRevision > 1, 'the oldest changes are only on disk')

  const history = (await app.inject('/changes?limit=10000')).json<{ changes: HistoryChange[] }>().changes
  t.strictSame(history.map(({ revision }) => revision), Array.from(history, (_, at) => at + 1), 'there are no gaps between revisions')
  const expected = followers.map(({ filter }) => history.filter((change) => belongs(filter, change)))
  followers.forEach((follower, at) => { follower.last = expected[at]!.at(-1)?.revision ?? 0 })
  await Promise.all(followers.map(({ done }) => done))
  for (const [at, { what, filter, seen }] of followers.entries()) {
    t.equal(difference(seen, expected[at]!), null, `${what} with ${JSON.stringify(filter)}: ${seen.length} changes`)
  }
})

/** A reader with its own speed, which stops after the last matching change. */
class Follower {
  readonly what: string
  readonly filter: Filter
  readonly seen: HistoryChange[] = []
  readonly done: Promise<void>
  /** Revision of the last matching change, or Infinity while the writers are active. */
  last = Infinity

  constructor (what: string, filter: Filter, read: (follower: Follower) => Promise<void>) {
    this.what = what
    this.filter = filter
    this.done = read(this)
  }
}

/** Reads pages with random limits. If `seconds` is not 0, uses long polls with this timeout. */
async function readPages (url: string, follower: Follower, random: Random, seconds: number): Promise<void> {
  for (let since = 0; since < follower.last;) {
    const query = queryOf(follower.filter)
    query.set('since', String(since))
    query.set('limit', String(1 + random.below(100)))
    if (seconds > 0) query.set('block', String(seconds))
    const response = await fetch(`${url}/changes?${query}`)
    const page = await response.json() as { changes: HistoryChange[], lastRevision: number }
    follower.seen.push(...page.changes)
    since = page.lastRevision
    // The readers share a thread with the node. Without a pause, their empty pages would take most of its time.
    if (page.changes.length === 0) await sleep(random.below(100))
  }
}

/** Reads a stream, closes it at a random position, and resumes. */
async function readStreams (t: Test, url: string, follower: Follower, random: Random, framing: Framing): Promise<void> {
  const { filter, seen } = follower
  for (let since = '0'; Number(since) < follower.last;) {
    const resumed = framing === 'sse' ? { lastEventId: since } : { since: Number(since) }
    const reader = await StreamReader.open(t, `${url}/changes?${queryOf(filter)}`, { framing, ...resumed })
    const enough = 1 + random.below(200)
    const position = (): string => reader.lastEventId === '' ? since : reader.lastEventId
    const isDone = (): boolean => reader.changes.length >= enough || Number(position()) >= follower.last
    // A narrow filter can need all writes, so the deadline starts after the last one.
    while (!isDone() && follower.last === Infinity) await sleep(10)
    await waitFor(isDone, 'the changes', 60)
    reader.close()
    seen.push(...reader.changes)
    since = position()
  }
}

/** Returns the first difference between the two lists, or null. */
function difference (seen: HistoryChange[], expected: HistoryChange[]): string | null {
  for (let at = 0; at < Math.max(seen.length, expected.length); at++) {
    const [found, wanted] = [JSON.stringify(seen[at]), JSON.stringify(expected[at])]
    if (found !== wanted) return `change ${at}: found ${found}, expected ${wanted}`
  }
  return null
}

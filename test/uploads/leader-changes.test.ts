import t, { type Test } from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'
import { UploadClient } from './upload-client.ts'

const linesPerSend = 20

/** A producer of numbered lines. Keeps the outcomes of all its uploads, in the order of the lines. */
class Producer {
  readonly outcomes: any[] = []
  uploads = 0
  readonly #name: string
  readonly #hasKeys: boolean

  constructor (name: string, { hasKeys }: { hasKeys: boolean }) {
    this.#name = name
    this.#hasKeys = hasKeys
  }

  /**
   * Sends lines until `isDone` returns true. If an upload fails, starts another upload to the next node. This upload
   * starts with the first line that has no outcome.
   */
  async run (nodes: () => ClusterNode[], isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const up = nodes()
      const client = new UploadClient(up[this.uploads++ % up.length]!.url)
      const first = this.outcomes.length
      for (let sent = 0; !client.isOver && !isDone(); sent += linesPerSend) {
        await client.send(Array.from({ length: linesPerSend }, (_, at) => this.#line(first + sent + at)))
        await Promise.race([client.ended, client.waitForOutcomes(sent - 5 * linesPerSend)])
        this.outcomes.splice(first, Infinity, ...client.outcomes)
      }
      client.request.end()
      await client.ended
      this.outcomes.splice(first, Infinity, ...client.outcomes)
    }
  }

  #line (number: number): object {
    const line = { tenant: 't', collection: 'c', key: `${this.#name}-${number % 3}`, data: [this.#name, number] }
    return this.#hasKeys ? { ...line, idempotencyKey: `${this.#name}-${number}` } : line
  }

  /** Checks that the feed contains the lines once, in order, and at the revisions in their outcomes. */
  check (t: Test, feed: Array<{ revision: number, data: unknown }>): void {
    const changes = feed.filter(({ data }) => Array.isArray(data) && data[0] === this.#name)
    const numbers = changes.map(({ data }) => (data as [string, number])[1])
    t.strictSame(numbers, numbers.map((_, at) => at), 'the feed contains each line once and in order')
    const revisions = changes.slice(0, this.outcomes.length).map(({ revision }) => revision)
    t.strictSame(this.outcomes.map(({ revision }) => revision), revisions, 'reported revisions')
  }
}

t.test('loses and repeats no line when the leader is killed', async (t) => {
  // An upload would end if the election outlasted these timeouts, as it can on a busy disk.
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_WRITE_TIMEOUT_SECONDS: '50', CHANGEWELL_LEADER_WAIT_SECONDS: '50' })
  await createCollection(cluster.nodes[0]!)
  const leader = await cluster.leader()
  const others = cluster.nodes.filter((node) => node !== leader)
  let isDone = false
  const connected = new Producer('connected', { hasKeys: true })
  const forwarded = new Producer('forwarded', { hasKeys: false })
  const running = Promise.all([
    connected.run(() => leader.isUp ? [leader] : others, () => isDone),
    forwarded.run(() => others, () => isDone),
  ])
  const progress = async (): Promise<void> => {
    const goals = [connected, forwarded].map((producer) => [producer, producer.outcomes.length + 200] as const)
    await waitFor(() => goals.every(([{ outcomes }, goal]) => outcomes.length >= goal), 'more outcomes', 60)
  }
  await progress()
  await leader.kill()
  await progress()
  isDone = true
  await running
  t.equal(forwarded.outcomes.find(({ revision }) => revision === undefined), undefined, 'no line has failed')
  t.equal(forwarded.uploads, 1, 'an upload through another node continues with the new leader')

  const feed: Array<{ revision: number, data: unknown }> = []
  const { revision } = await others[0]!.view()
  while ((feed.at(-1)?.revision ?? 0) < revision) {
    const { body } = await others[0]!.get(`/changes?since=${feed.at(-1)?.revision ?? 0}&limit=10000`)
    feed.push(...body.changes as typeof feed)
  }
  connected.check(t, feed)
  forwarded.check(t, feed)
  await cluster.checksum()
})

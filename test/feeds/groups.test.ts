import { test } from 'tap'
import { FeedStream } from '../../plugins/feed/stream.ts'
import { Random } from '../support/random.ts'
import { seed } from '../support/seed.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { StreamReader } from './stream-reader.ts'

const tenants = ['acme', 'acme/prod', 'acme/prod/web', 'acme/test', 'other']
const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections`

async function createTenants (node: TestNode): Promise<void> {
  for (const name of tenants) {
    await node.post('/tenants', { name })
    await node.post(pathOf(name), { name: 'settings' })
    await node.put(`${pathOf(name)}/settings/sharing`, undefined)
  }
}

test('visits no stream of a sibling or another tenant, but its heartbeat has the new revision', async (t) => {
  const node = await startNode(t, { streamHeartbeatSeconds: 1, feedTailBytesMax: 64 * 1024 })
  await createTenants(node)
  const reader = await StreamReader.open(t, `${node.url}/changes?tenant=acme/prod&inherit=true&since=now`, { framing: 'ndjson' })
  await waitFor(() => reader.progress.length > 0, 'the first message')
  const pumps = t.capture(FeedStream.prototype, 'pump', FeedStream.prototype.pump).calls
  for (const tenant of ['acme/test', 'other']) await node.put(`${pathOf(tenant)}/settings/keys/key`, { data: 'x'.repeat(100_000) })
  await waitFor(() => reader.lastEventId === String(node.app.database.revision), 'a heartbeat')
  t.equal(pumps.length, 0)
  await node.put(`${pathOf('acme')}/settings/keys/key`, { data: 1 })
  await waitFor(() => reader.changes.length > 0, 'the inherited change')
  t.strictSame(reader.revisions, [node.app.database.revision])
})

test('sends each stream the changes of its pages, in a random mix of tenants', async (t) => {
  const random = new Random(seed)
  const limits = { feedTailBytesMax: 64 * 1024, streamBufferBytesMax: 4096 }
  const node = await startNode(t, { ...limits, streamHeartbeatSeconds: 1 })
  await createTenants(node)
  const since = node.app.database.revision
  const queries = tenants.flatMap((tenant) => ['', '&descendants=true', '&inherit=true'].map((more) => `tenant=${tenant}${more}`))
  const readers = new Map<string, StreamReader>()
  for (const query of ['', ...queries]) {
    // Streams join groups that exist, and they start behind.
    readers.set(query, await StreamReader.open(t, `${node.url}/changes?${query}`, { framing: 'ndjson', since }))
    for (let round = 0; round < 6; round++) {
      await Promise.all(Array.from({ length: 1 + random.below(3) }, () => (
        node.put(`${pathOf(random.pick(tenants))}/settings/keys/${random.below(1000)}`, { data: 'x'.repeat(random.pick([1, 1, 30_000])) }))))
    }
  }
  for (const [query, reader] of readers) {
    await waitFor(() => reader.lastEventId === String(node.app.database.revision), 'the end')
    const expected: number[] = []
    for (let page = { lastRevision: since, atEnd: false, changes: [] }; !page.atEnd;) {
      page = (await node.get(`/changes?since=${page.lastRevision}&${query}`)).body
      expected.push(...page.changes.map(({ revision }) => revision))
    }
    t.strictSame(reader.revisions, expected, query)
  }
})

import { test, type Test } from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { StreamReader } from './stream-reader.ts'

function open (t: Test, { url }: ClusterNode, move?: string, since?: number): Promise<StreamReader> {
  return StreamReader.open(t, `${url}/changes?since=${since ?? 'now'}`, { framing: 'ndjson', move })
}

const many = <Item>(length: number, create: () => Promise<Item>): Promise<Item[]> => (
  Promise.all(Array.from({ length }, create)))
const movesOf = ({ progress }: StreamReader): string[] => progress.flatMap(({ move }) => move ?? [])
const refusalOf = (opening: Promise<unknown>): Promise<unknown> => opening.then(() => 'accepted', ({ problem }) => problem.code)
const hasLogged = ({ lines }: ClusterNode['process']): boolean => lines.some((line) => line.includes('moving readers'))

test('moves readers between the nodes of a cluster', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
  await createCollection(first)

  await t.test('asks readers of a full node to move, and refuses a move that would not help', async (t) => {
    const [able, older] = [await many(8, () => open(t, first, 'able')), await open(t, first)]
    await waitFor(() => able.some((reader) => movesOf(reader).includes('9')), 'a request')
    t.equal(await refusalOf(open(t, first, '9')), 'MOVE_REFUSED')
    t.equal(await refusalOf(open(t, second, '9')), 'accepted')
    t.strictSame([movesOf(older), [...able, older].filter(({ response }) => response.closed)], [[], []])
  })

  await t.test('asks all readers to leave a node that is out of service', async (t) => {
    const reader = await open(t, third, 'able')
    await third.call('PUT', '/health', { up: false })
    await waitFor(() => movesOf(reader).includes('all'), 'a request')
    t.equal(await refusalOf(open(t, third, 'all')), 'MOVE_REFUSED')
    await third.call('PUT', '/health', { up: true })
  })

  await t.test('serves its readers until they have moved, and closes the others one by one', async (t) => {
    const older = await many(30, () => open(t, first))
    const able = await open(t, first, 'able')
    const poll = fetch(`${first.url}/changes?since=now&block=60&tag=none`)
    await waitFor(async () => /blocked_readers 1$/m.test(await (await fetch(`${first.url}/metrics`)).text()), 'the long poll')
    const stopping = first.process
    const stopped = first.kill('SIGTERM')
    await Promise.race(older.map(({ ended }) => ended))
    t.notOk(able.response.closed)
    await first.call('PUT', '/health', { up: true })
    matches(t, await first.get('/readyz'), { status: 503, body: { code: 'DRAINING' } })
    t.equal(await refusalOf(open(t, first, 'able')), 'DRAINING')
    await waitFor(() => movesOf(able).includes('all'), 'a request')
    t.strictSame(new Set(await Promise.all(older.map(({ ended }) => ended))), new Set([true]), 'the other streams are complete')
    const { status, headers } = await poll
    t.strictSame([status, headers.get('connection')], [200, 'close'])
    const { revision } = (await second.set('key', 1)).body
    await waitFor(() => able.revisions.includes(revision as number), 'a change on the old stream')
    t.equal(await refusalOf(open(t, second, 'all', revision as number)), 'accepted')
    t.ok(await able.ended, 'a reader that does not move is closed in the end')
    await stopped
    t.strictSame([await stopping.ended, hasLogged(stopping)], [{ code: 0, signal: null }, true])
  })

  await t.test('stops at once if no other node accepts readers', async (t) => {
    await second.call('PUT', '/health', { up: false })
    const reader = await open(t, third, 'able')
    const stopping = third.process
    await third.kill('SIGTERM')
    t.strictSame([await reader.ended, movesOf(reader), hasLogged(stopping)], [true, [], false])
  })
})

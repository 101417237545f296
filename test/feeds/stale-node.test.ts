import { test, type Test } from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { StreamReader, type StreamOptions } from './stream-reader.ts'

function open (t: Test, { url }: ClusterNode, path = '/changes?since=now', options: Partial<StreamOptions> = {}) {
  return StreamReader.open(t, url + path, { framing: 'ndjson', ...options })
}

const refusalOf = (opening: Promise<unknown>) => opening.then(() => 'accepted', ({ problem }) => problem.code)
const endOf = async (reader: StreamReader) => [await reader.ended, reader.problem?.code]
const metricsOf = async ({ url }: ClusterNode) => await (await fetch(`${url}/metrics`)).text()

test('gives up the readers of a sick node', async (t) => {
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_CONSUL_TENANT: 't' })
  const [sick, others] = [await cluster.leader(), await cluster.followers()]
  await createCollection(sick)
  const revision = (await sick.set('colour', 'blue')).body.revision as number

  await t.test('ends the streams and long polls of a cut-off leader, and no others', async (t) => {
    const readers = [await open(t, sick), await open(t, sick, '/changes?since=now', { framing: 'sse' })]
    const staying = await Promise.all(others.map((node) => open(t, node, '/changes?since=now', { move: 'able' })))
    const poll = fetch(`${sick.url}/changes?since=now&block=60`)
    const consul = fetch(`${sick.url}/v1/kv/c/colour?index=${revision}&wait=5m&stale`)
    await waitFor(async () => /blocked_readers 2$/m.test(await metricsOf(sick)), 'the long polls')
    cluster.isolate(sick)
    for (const reader of readers) t.strictSame(await endOf(reader), [true, 'NODE_STALE'])
    const refused = await poll
    matches(t, await refused.json(), { status: 503, code: 'NODE_STALE' })
    t.equal(refused.headers.get('connection'), 'close')
    t.not((await consul).headers.get('x-consul-lastcontact'), '0')
    t.match(await metricsOf(sick), /^changewell_feed_stale 1$/m)

    const next = (await others[0]!.set('colour', 'green')).body.revision as number
    await waitFor(() => staying.every(({ revisions }) => revisions.includes(next)), 'the change after the election')
    t.strictSame(staying.flatMap(({ progress }) => progress.flatMap(({ move }) => move ?? [])), [])
  })

  await t.test('serves the data that it has', async (t) => {
    matches(t, (await sick.get('/tenants/t/collections/c/keys/colour?consistency=local')).body, { data: 'blue' })
    const page = (await sick.get(`/changes?since=${revision - 1}&block=60`)).body
    matches(t, page, { changes: [{ revision }], stale: /no leader/ })
    const resumed = await open(t, sick, `/changes?since=${revision - 1}`)
    t.strictSame([await endOf(resumed), resumed.revisions], [[true, 'NODE_STALE'], [revision]])
    const copy = await open(t, sick, '/tenants/t/changes?since=0', { prefer: 'until-end' })
    t.strictSame([await endOf(copy), copy.revisions.at(-1)], [[true, undefined], revision])
  })

  await t.test('confirms no copy', async (t) => {
    for (const since of ['now', revision, revision + 1]) {
      t.equal(await refusalOf(open(t, sick, `/changes?since=${since}`)), 'NODE_STALE')
    }
    const catchUp = open(t, sick, `/tenants/t/changes?since=${revision - 1}`, { prefer: 'until-end' })
    t.equal(await refusalOf(catchUp), 'NODE_STALE')
    t.strictSame(await endOf(await open(t, sick, '/changes?since=now', { framing: 'sse' })), [true, 'NODE_STALE'])
  })

  await t.test('takes readers again when it has caught up', async (t) => {
    cluster.healAll()
    await waitFor(async () => await refusalOf(open(t, sick)) === 'accepted', 'a stream', 60)
    const { changes, stale } = (await sick.get(`/changes?since=${revision}`)).body
    matches(t, changes, [{ data: 'green' }])
    t.equal(stale, undefined)
  })

  await t.test('ends the streams of a drained node only while another node takes readers', async (t) => {
    const reader = await open(t, sick)
    await sick.call('PUT', '/health', { up: false })
    t.strictSame(await endOf(reader), [true, 'DRAINING'])
    t.equal(await refusalOf(open(t, sick)), 'DRAINING')
    for (const node of others) await node.call('PUT', '/health', { up: false })
    await waitFor(async () => await refusalOf(open(t, sick)) === 'accepted', 'a stream')
    const kept = await open(t, sick)
    const next = (await sick.set('colour', 'red')).body.revision as number
    await waitFor(() => kept.revisions.includes(next), 'a change')
    t.equal(kept.problem, null)
  })
})

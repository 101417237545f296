import { once } from 'node:events'
import t, { type Test } from 'tap'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { FaultProxy } from '../../contract/fault-proxy.ts'
import { openReplica, type ReplicaOptions } from '../src/index.ts'

const node = await startNodeWithCollection(t)
const limitMs = 30_000

async function open (t: Test, options: Partial<ReplicaOptions> = {}) {
  const proxy = await FaultProxy.open(t, node.url, 'pass')
  proxy.seesReports = true
  const replica = await openReplica({ url: proxy.url, tenant: 'acme', ...options })
  t.teardown(() => replica.close())
  await waitFor(() => (proxy.links[0]?.reports.length ?? 0) > 0, 'the first report')
  const posts = (): number => proxy.requests.filter(({ method }) => method === 'POST').length
  return { replica, proxy, link: proxy.links[0]!, posts }
}

t.test('stops reading while a validator blocks, but gets the answer to its goodbye', async (t) => {
  let isBlocked = false
  const { replica, link, posts } = await open(t, {
    validate: async (view) => {
      isBlocked = view.collection('settings').has('blocking')
      if (isBlocked) await new Promise(() => {})
    },
  })
  await node.put(`${keysPath}/blocking`, { data: 1 })
  await waitFor(() => isBlocked, 'the validator')
  await node.delete(`${keysPath}/blocking`)

  // The buffers of the kernel take some megabytes. A reader without a limit would take all.
  const megabyte = `${'{"progress":{"lastRevision":1,"atEnd":false}}'.padStart(2 ** 20)}\n`
  let sent = 0
  for (let isRead = true; isRead && sent < 100; sent++) {
    link.client.send(megabyte)
    if (link.connection.writableLength === 0) continue
    isRead = await once(link.connection, 'drain', { signal: AbortSignal.timeout(500) }).then(() => true, () => false)
  }
  t.ok(sent < 100, `the connection is full after ${sent} MiB`)
  t.equal(await replica.leave(limitMs), true)
  t.equal(posts(), 0)
  await waitFor(() => !link.isOpen, 'the end of the WebSocket')
})

t.test('knows that a goodbye without an answer has failed', async (t) => {
  const { replica, proxy, link } = await open(t)
  proxy.onReport = () => link.answer({ reportSeconds: 5 })
  t.equal(await replica.leave(300), false)
})

t.test('takes no value for the answer to a report', async (t) => {
  const { replica, proxy } = await open(t)
  const data = [{ report: { reportSeconds: 1, stopped: true } }, { report: null }]
  await replica.reached((await node.put(`${keysPath}/similar`, { data })).body.revision)
  t.strictSame([replica.collection('settings').get('similar'), proxy.catchUps], [data, 1])
})

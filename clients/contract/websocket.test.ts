import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { bearer, files, tokenOf } from '../../test/auth/files.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { hasDataOf, startSharedNode, testClients } from './case.ts'
import { FaultProxy, hangUp, respond, silence, type Fault } from './fault-proxy.ts'
import { Reader } from './reader.ts'
import { Rollout, Service } from './service.ts'
import { acceptUpgrade, type SocketLink } from './socket-link.ts'
import { Tenant } from './tenant.ts'

// Each case selects its transport.
delete process.env.CONTRACT_UPGRADES

// The start of a node blocks this process. During a case, a request for a WebSocket would time out.
const node = await startSharedNode()
const guarded = await startNode(t, files(t, { tokens: ['old', 'new'] }).config)

const problem = { type: '/documentation/errors#NO_LEADER', title: 'No leader', status: 503, detail: 'No leader', code: 'NO_LEADER' }

/** A text message in one frame, for less than 64 KiB. */
function frameOf (payload: Buffer): Buffer {
  const { length } = payload
  return Buffer.concat([Buffer.from(length < 126 ? [0x81, length] : [0x81, 126, length >> 8, length & 0xff]), payload])
}

testClients('notices a frozen WebSocket, although it gets pings', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { link } = reader
  link.freeze()
  // A proxy can send pings while its node hangs.
  const timer = setInterval(() => link.client.ping(), 500)
  t.teardown(() => clearInterval(timer))
  await reader.confirms('key', 1)
  await waitFor(() => reader.link !== link && !link.isOpen, 'another WebSocket')
  t.equal(reader.proxy.positions.filter((since) => since === 0).length, 1, 'only the first request loads all data')
})

testClients('starts, confirms and returns with one connection each time', async (t, adapter) => {
  const reader = await Reader.create(t, adapter, node)
  const { proxy, connections } = reader
  // The first report must wait for this time.
  reader.onUpgrade = (exchange) => setTimeout(() => proxy.forward(exchange), 300)
  await reader.start()
  for (const [at, moment] of ['at the start', 'after a lost connection'].entries()) {
    await waitFor(() => proxy.links[at]?.reports.length! > 0, 'a report without a write')
    await reader.confirms('key', moment)
    t.equal(connections.size, 1, moment)
    connections.clear()
    if (at === 0) proxy.disconnect()
  }
  t.strictSame([reader.posts, proxy.catchUps, proxy.links.length], [0, 2, 2])
  t.notOk(proxy.requests.some(({ url }) => url === '/cluster'), 'the stream has the members')
})

testClients('asks a node up to 0.4.0 for no WebSocket', async (t, adapter) => {
  const reader = await (await Reader.create(t, adapter, node, 'hide')).start()
  t.equal(reader.upgradeCount, 0)
  t.ok(reader.proxy.requests.some(({ url }) => url === '/cluster'))
})

testClients('follows a plain stream if a proxy drops the upgrade', async (t, adapter, { name }) => {
  const reader = await (await Reader.create(t, adapter, node, 'drop')).start()
  // Java cannot read the response to its request for a WebSocket.
  const extra = name === 'Java' ? 1 : 0
  t.strictSame([reader.upgradeCount, reader.proxy.positions.length, reader.connections.size], [1, 2 + extra, 2 + extra])
  t.notOk(reader.proxy.requests.some(({ url }) => url === '/cluster'), 'the stream has the members')
})

const failedUpgrades: Record<string, Fault> = {
  'gets no response': silence,
  'gets status 101, but no line': ({ request }) => acceptUpgrade(request),
  'gets status 403, as from Envoy': respond(403),
  'loses its connection': hangUp,
  'is closed before its first line': ({ request }) => acceptUpgrade(request)?.close(1011),
  'reaches another service': ({ request }) => acceptUpgrade(request)?.send('{"hello":true}\n'),
}

for (const [name, fault] of Object.entries(failedUpgrades)) {
  testClients(`follows a plain stream if the upgrade ${name}`, async (t, adapter) => {
    const reader = await Reader.create(t, adapter, node)
    const attempts: Socket[] = []
    reader.onUpgrade = (exchange) => {
      attempts.push(exchange.request.socket)
      fault(exchange)
    }
    await reader.start({ onForbidden: 'clear' })
    matches(t, await reader.replica.status(), { state: 'current', problem: null })
    t.equal(reader.proxy.catchUps, 1, 'the first attempt succeeds')
    await reader.replica.close()
    await waitFor(() => attempts.every(({ destroyed }) => destroyed), 'the end of the attempt')
  })
}

testClients('takes nothing from another cluster behind the upgrade', async (t, adapter) => {
  const reader = await Reader.create(t, adapter, node)
  const received: unknown[] = []
  let connection: Socket | undefined
  reader.onUpgrade = ({ request }) => {
    connection = request.socket
    const revision = node.app.database.revision + 1000
    const change = { revision, timestamp: new Date(), type: 'put', tenant: reader.tenant.name, collection: 'settings', key: 'foreign', data: 1 }
    const lines = [{ opened: { clusterId: 'other', heartbeatSeconds: 3600 } }, change, { progress: { lastRevision: revision, atEnd: true } }]
    const client = acceptUpgrade(request, ['changewell-cluster-id: other'])?.on('message', (report) => received.push(report))
    client?.send(lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
  }
  await reader.start()
  await hasDataOf(t, reader.replica, node.url, reader.tenant.name)
  await waitFor(() => connection!.destroyed, 'the end of the WebSocket')
  t.strictSame(received, [], 'the other cluster gets no report')
})

testClients('restarts the timer of its periodic report with each answer', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  await reader.stopTimer()
  reader.proxy.onReport = () => {}
  const { link } = reader
  const { length } = link.reports
  link.answer({ reportSeconds: 1 })
  await waitFor(() => link.reports.length >= length + 3, 'three reports without an answer')
  t.equal(reader.posts, 0)
})

testClients('repeats a refused report, and keeps its stream', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { proxy } = reader
  await reader.stopTimer()
  proxy.onReport = (_, link) => {
    link.answer({ reportSeconds: 1, problem })
    proxy.onReport = (report) => link.forward(report)
  }
  await reader.confirms('key', 1)
  matches(t, await reader.replica.status(), { state: 'current', problem: null })
  t.strictSame([reader.posts, proxy.catchUps], [0, 1])
})

testClients('says goodbye on its WebSocket', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  await reader.replica.close()
  await waitFor(async () => (await reader.consumers()).length === 0 && !reader.link.isOpen, 'the goodbye')
  t.strictSame([reader.link.reports.at(-1)!.stopped, reader.posts], [true, 0])
})

testClients('keeps its WebSocket open until its failure has an answer', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  let wasOpen = false
  reader.proxy.onReport = async (report, link) => {
    if (report.failed !== true) return
    // This answer belongs to an earlier report.
    link.answer({ reportSeconds: 60 })
    await sleep(200)
    wasOpen = link.isOpen
    link.forward(report)
  }
  await reader.fail()
  await reader.isListedAsFailed()
  t.strictSame([wasOpen, reader.posts], [true, 0])
})

const lostGoodbyes: Record<string, (link: SocketLink) => void> = {
  'its WebSocket breaks': (link) => link.connection.destroy(),
  'the node closes its WebSocket': (link) => link.client.close(1001),
  'the node refuses it': (link) => link.answer({ reportSeconds: 1, stopped: true, problem }),
}

for (const [name, fault] of Object.entries(lostGoodbyes)) {
  testClients(`repeats its failure as a request if ${name}`, async (t, adapter) => {
    const reader = await Reader.open(t, adapter, node)
    reader.proxy.onReport = (report, link) => report.failed === true ? fault(link) : link.forward(report)
    await reader.fail()
    await reader.isListedAsFailed()
    t.strictSame([reader.link.reports.at(-1)!.failed, reader.posts], [true, 1])
  })
}

testClients('closes although its goodbye gets no answer', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  reader.proxy.onReport = () => {}
  await reader.replica.close()
  await waitFor(() => !reader.link.isOpen, 'the end of the WebSocket')
  t.equal(reader.link.reports.at(-1)!.stopped, true)
})

testClients('reports with a request while its token is newer than its WebSocket', async (t, adapter, language) => {
  const tenant = language.name.toLowerCase()
  const write = async (path: string, name: string): Promise<number> => (await guarded.post(path, { name }, bearer('new'))).body.revision
  await write('/tenants', tenant)
  const proxy = await FaultProxy.open(t, guarded.url, 'pass')
  proxy.seesReports = true
  const postedTokens = (): unknown[] => [...new Set(
    proxy.requests.filter(({ method }) => method === 'POST').map(({ authorization }) => authorization))]
  const tokenFile = join(tempDir(t), 'token')
  writeFileSync(tokenFile, tokenOf('old'))
  await adapter.open(t, { urls: [proxy.url], tenant, tokenFile })
  await waitFor(() => proxy.links[0]?.reports.length! > 0, 'a report with the old token')

  writeFileSync(tokenFile, tokenOf('new'))
  const revision = await write(`/tenants/${tenant}/collections`, 'settings')
  await waitFor(() => postedTokens().length > 0, 'a request')
  t.strictSame(postedTokens(), [bearer('new').authorization])
  t.notOk(proxy.links[0]!.reports.some((report) => report.revision >= revision))
  proxy.disconnect()
  await t.resolves(waitFor(() => proxy.links[1]?.reports.length! > 0, 'a report on the next WebSocket'))
})

testClients('sends a report of more than 32 KiB as a request, and keeps its WebSocket', async (t, adapter) => {
  const reader = await Reader.create(t, adapter, node)
  const { proxy, replica, tenant } = reader
  // The size is over the limit only in bytes.
  const collections = Array.from({ length: 32 }, (_, at) => `${at}${'€'.repeat(400)}`)
  await replica.open({ urls: [proxy.url], tenant: tenant.name, consumer: { collections } })
  await waitFor(() => reader.posts > 0, 'a request')
  matches(t, await replica.reached(await tenant.put('key', 1)), { state: 'current', problem: null })
  t.strictSame([proxy.catchUps, reader.link.isOpen, reader.link.reports], [1, true, []])
})

testClients('answers pings, and ignores pongs', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { client } = reader.link
  client.pong('unasked')
  for (const payload of ['', 'x'.repeat(125)]) {
    client.ping(payload)
    const [answer] = await once(client, 'pong', { signal: AbortSignal.timeout(30_000) })
    t.equal(String(answer), payload)
  }
  await reader.confirms('key', 1)
  t.equal(reader.proxy.catchUps, 1)
})

testClients('accepts fragments that end within a character, with pings between them', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { client } = reader.link
  reader.link.onLines = (lines) => {
    for (const byte of lines) {
      client.send(Buffer.of(byte), { binary: false, fin: false })
      if (byte === 0x9f) client.ping('between')
    }
    client.send('')
  }
  await reader.confirms('é', '🙂€')
  await hasDataOf(t, reader.replica, node.url, reader.tenant.name)
  t.equal(reader.proxy.catchUps, 1)
})

testClients('accepts frames that arrive in pieces', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { connection } = reader.link
  let sending = Promise.resolve()
  reader.link.onLines = (lines) => {
    const frame = frameOf(lines)
    // The cuts are after each byte of the head, and within a character.
    const cuts = [0, 1, 2, 3, 4, Math.max(4, frame.indexOf('🙂') + 2)]
    sending = sending.then(async () => {
      for (const [at, start] of cuts.entries()) {
        connection.write(frame.subarray(start, cuts[at + 1]))
        await sleep(10)
      }
    })
  }
  await reader.confirms('key', '🙂'.repeat(50))
  await hasDataOf(t, reader.replica, node.url, reader.tenant.name)
  t.equal(reader.proxy.catchUps, 1)
})

testClients('reads and writes frames with each form of the length', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { link, replica, tenant } = reader
  // JSON allows spaces before a value.
  for (const length of [125, 126, 65_535, 65_536]) link.client.send('{"report":{"reportSeconds":5}}\n'.padStart(length))
  await reader.confirms('large', '€'.repeat(100_000))
  await hasDataOf(t, replica, node.url, tenant.name)
  const reason = '🙂'.repeat(1000)
  await replica.call('reject', { revision: (await replica.status()).revision, reason })
  await waitFor(async () => (await reader.consumers())[0]!.rejected?.reason === reason, 'the rejection')
  t.strictSame([reader.posts, reader.proxy.catchUps], [0, 1])
})

testClients('loses no change if its connection ends within a frame', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const ends = [1, 3, 'character', -1]
  for (const end of ends) {
    const { link } = reader
    const forward = link.onLines
    link.onLines = (lines) => {
      if (!lines.includes('🙂')) return forward(lines)
      const frame = frameOf(lines)
      link.freeze()
      link.connection.end(frame.subarray(0, typeof end === 'number' ? end : frame.indexOf('🙂') + 2))
    }
    await reader.confirms(`cut at ${end}`, '🙂'.repeat(50))
  }
  await hasDataOf(t, reader.replica, node.url, reader.tenant.name)
  t.equal(reader.proxy.catchUps, 1 + ends.length)
})

testClients('takes a trial on its WebSocket', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const picked = await new Service(t, tenant).add(adapter, { upgrades: 'pass' })
  const rollout = await Rollout.start(t, tenant, [{ key: 'first', data: 2 }])
  t.strictSame(await picked.changes(), ['settings/first: 2'])
  await picked.reported(({ trial }) => trial !== undefined)
  await rollout.end('abort')
  t.strictSame(await picked.changes(), ['settings/first: 1'])
  await picked.reported(({ trial }) => trial === undefined)
  t.strictSame(picked.proxy.links.map(({ reports }) => reports), [picked.reports])
})

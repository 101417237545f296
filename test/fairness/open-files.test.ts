import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { test, type Test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { reserveOf } from '../../model/fairness.ts'
import { divideFiles } from '../../plugins/connections/file-budget.ts'
import { capacityOf } from '../../plugins/fairness/capacity.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { waitFor } from '../support/wait-for.ts'

test('lowers the settings only as far as the limit for open files requires', async (t) => {
  const config = loadConfig({})
  const { connectionsMax, streamsMax, blockedReadersMax } = config
  const unchanged = { connectionsMax, streamsMax, blockedReadersMax, filesMax: null }
  matches(t, capacityOf(config, divideFiles(65_536, 1000)), unchanged)
  for (const limit of [512, 1024, 4099, 20_000]) {
    const files = divideFiles(limit, 50)
    const capacity = capacityOf({ ...config, httpPort: 80 }, files)
    const ports = [capacity.connectionsMax, capacity.connectionsMax, capacity.healthConnectionsMax]
    const free = ports.reduce((rest, max) => rest - max - reserveOf(max), limit - 50 - files.peers)
    t.ok(free >= Math.max(320, limit / 5), `${free} of ${limit} stay free`)
  }
})

const filesMax = 600

/** Opens as many connections as the node has descriptors. Without a path, they stay silent. */
async function fill (t: Test, port: number, path?: string): Promise<Socket[]> {
  const sockets: Socket[] = []
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  while (sockets.length < filesMax) {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    sockets.push(socket)
    if (path !== undefined) socket.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\naccept: application/x-ndjson\r\n\r\n`)
    await new Promise((resolve) => socket.on(path === undefined ? 'connect' : 'data', resolve).on('close', resolve))
  }
  return sockets
}

// Other systems do not show the limit.
if (process.platform === 'linux') {
  test('keeps writing, and accepts a new member, while clients fill all ports', async (t) => {
    const [port, httpPort, healthPort, peerPort] = await Promise.all([freePort(), freePort(), freePort(), freePort()])
    const { tlsCert, tlsKey } = new PemFolder(t).server(leaf(authority()))
    const node = await startNodeProcess(t, {
      CHANGEWELL_PORT: String(port),
      CHANGEWELL_HTTP_PORT: String(httpPort),
      CHANGEWELL_HEALTH_PORT: String(healthPort),
      CHANGEWELL_PEER_PORT: String(peerPort),
      CHANGEWELL_TLS_CERT: tlsCert,
      CHANGEWELL_TLS_KEY: tlsKey,
      CHANGEWELL_LOG_SEGMENT_BYTES: '65536',
    }, { through: ['sh', '-c', `ulimit -n ${filesMax} && exec "$@"`, 'sh'] })
    await waitFor(() => node.lines.join().includes('node started'), 'all ports')
    t.match(node.lines.join(), /600 open files allow only \d+ connections; raise the limit/)
    const health = async (): Promise<string> => (await fetch(`http://127.0.0.1:${healthPort}/health`)).text()

    const sockets = await Promise.all([
      fill(t, port), fill(t, httpPort, '/changes?since=now'), fill(t, healthPort, '/livez'), fill(t, peerPort, '/changes'),
    ])
    t.ok(readdirSync(`/proc/${node.child.pid}/fd`).length < filesMax - 300)
    t.match(await health(), /"degraded".*open-files: 600 open files/)
    const member = await startNodeProcess(t, { CHANGEWELL_JOIN: `127.0.0.1:${peerPort}` })
    await waitFor(async () => (await fetch(`${member.url}/readyz`)).ok, 'the new member')
    const connects = (): number => member.lines.filter((line) => line.includes('"connected to peer"')).length
    const before = connects()
    await fill(t, peerPort)
    for (let count = 0; count < 10; count++) {
      const body = JSON.stringify({ data: randomBytes(10_000).toString('hex') })
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
      const response = await fetch(`http://127.0.0.1:${httpPort}/changes`, request)
      t.ok(response.ok, await response.text())
    }
    t.equal(connects(), before, 'the member keeps its connection')
    const refused = await fetch(`http://127.0.0.1:${httpPort}/changes`, { headers: { accept: 'application/x-ndjson' } })
    matches(t, await refused.json(), { code: 'TOO_MANY_READERS', openFilesMax: filesMax })

    for (const socket of sockets.flat()) socket.destroy()
    await waitFor(async () => (await health()).includes('"open-files":"ok"'), 'the end of the warning')
  })
}

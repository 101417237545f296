import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import type { Test } from 'tap'
import { bearer, files } from '../../auth/files.ts'
import { freePort } from '../../support/free-port.ts'
import { spawnNode, type NodeProcess } from '../../support/node-process.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'

const identities = {
  ann: { read: ['*'], write: ['*'], approve: ['*'], admin: true },
  bob: { read: ['acme'], write: ['acme/staging'], propose: ['acme'] },
}

/** Starts three nodes. Records their logs, all bytes to and from `url`, and the arguments of all child processes. */
export async function startObservedCluster (t: Test, name: string) {
  const { config } = files(t, { tokens: ['ann', 'bob'], policy: { identities } })
  const nodes: Array<{ dataDir: string, port: number, peerPort: number, log: Buffer[] }> = []
  while (nodes.length < 3) {
    nodes.push({ dataDir: tempDir(t), port: await freePort(), peerPort: await freePort(), log: [] })
  }
  let processes: NodeProcess[] = []

  async function start (): Promise<void> {
    processes = nodes.map(({ dataDir, port, peerPort, log }, at) => {
      const node = spawnNode(t, {
        CHANGEWELL_NODE_NAME: `${name}-${at}`,
        CHANGEWELL_DATA_DIR: dataDir,
        CHANGEWELL_PORT: String(port),
        CHANGEWELL_PEER_PORT: String(peerPort),
        CHANGEWELL_JOIN: at === 0 ? '' : `127.0.0.1:${nodes[0]!.peerPort}`,
        CHANGEWELL_LOG_LEVEL: 'trace',
        CHANGEWELL_AUTH_TOKENS: config.authTokens,
        CHANGEWELL_AUTH_POLICY: config.authPolicy,
      })
      for (const stream of [node.child.stdout!, node.child.stderr!]) stream.on('data', (chunk) => log.push(chunk))
      return node
    })
    await catchUp()
  }

  async function catchUp (): Promise<void> {
    for (const { listening } of processes) {
      const url = `${await listening}/proposals`
      await waitFor(async () => (await fetch(url, { headers: bearer('ann') })).ok, 'a node to catch up')
    }
  }

  await start()
  const kill = (signal: NodeJS.Signals) => Promise.all(processes.map((node) => node.kill(signal)))
  return { nodes, start, catchUp, kill, args: recordArguments(t), ...await recordTraffic(t, nodes[0]!.port) }
}

async function recordTraffic (t: Test, port: number) {
  /** The chunks of each direction of each connection. */
  const traffic: Buffer[][] = []
  const server = createServer((client) => {
    const node = connect(port, '127.0.0.1')
    for (const socket of [client, node]) {
      const chunks: Buffer[] = []
      traffic.push(chunks)
      socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    }
    pipeline(client, node, client, () => {})
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, traffic }
}

/** Takes samples, so it can miss a very short process. */
function recordArguments (t: Test): Set<string> {
  const found = new Set<string>()
  function visit (pid: string): void {
    try {
      found.add(readFileSync(`/proc/${pid}/cmdline`, 'utf8'))
      readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g)?.forEach(visit)
    } catch {
      // The process has ended.
    }
  }
  const timer = setInterval(visit, 100, String(process.pid))
  t.teardown(() => clearInterval(timer))
  return found
}

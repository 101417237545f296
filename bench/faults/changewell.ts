import { Proxy } from '../../test/support/cluster/proxy.ts'
import { spreadReplicas } from '../../test/support/cluster/spread-replicas.ts'
import { syncCalls } from '../../test/support/disks/faulty-calls.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { freePort } from '../children.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startBuiltNode } from '../servers/changewell.ts'
import type { Member, Scope, System } from './system.ts'

/** Starts three nodes behind proxies, and replicas of the Node.js library. */
export async function changewellSystem (dist: string, scope: Scope): Promise<System> {
  async function start (n: number, env: Record<string, string>): Promise<Member> {
    const proxy = await Proxy.open(scope)
    const peerPort = String(await freePort())
    proxy.setTarget(`127.0.0.1:${peerPort}`)
    const { pid, port, stop } = await startBuiltNode({
      dist, dataDir: `${scope.folder}-${n}`, env: { ...env, CHANGEWELL_PEER_PORT: peerPort, CHANGEWELL_ADVERTISE: proxy.address },
    })
    scope.teardown(() => stop('SIGKILL'))
    await waitFor(() => sendRequest({ port }, 'GET', '/readyz').then(() => true, () => false), 'a ready node')
    return { id: (await viewOf({ port })).id, pid, port, proxy, syncCalls }
  }

  const first = await start(1, {})
  await sendRequest(first, 'POST', '/tenants', { name: 'bench' })
  await sendRequest(first, 'POST', '/tenants/bench/collections', { name: 'values' })
  const members = [first, ...await Promise.all([2, 3].map((n) => start(n, { CHANGEWELL_JOIN: first.proxy.address })))]
  await sendRequest(first, 'PUT', '/cluster/leader', { id: first.id })
  const replicas = await spreadReplicas(members.map(({ port }) => `http://127.0.0.1:${port}`), 'bench')
  scope.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  return {
    members,
    deliveries: replicas.map((replica) => {
      const times: number[] = []
      replica.on('change', () => { times.push(performance.now()) })
      return times
    }),
    put: ({ port }, key, data, signal) => (
      sendRequest({ port, signal }, 'PUT', `/tenants/bench/collections/values/keys/${key}`, { data })),
    termOf: async (member) => (await viewOf(member)).term,
  }
}

async function viewOf (node: { port: number }): Promise<{ id: string, term: number }> {
  return JSON.parse(await sendRequest(node, 'GET', '/cluster')) as { id: string, term: number }
}

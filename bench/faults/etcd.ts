import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { Proxy } from '../../test/support/cluster/proxy.ts'
import { endChild, freePort, startChild, waitForLine } from '../children.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { base64 } from '../servers/etcd.ts'
import type { Member, Scope, System } from './system.ts'

interface Status {
  header: { member_id: string }
  leader: string
  raftTerm: string
}

const allKeys = { key: base64('\0'), range_end: base64('\0') }

/** Starts three members of etcd behind proxies, and a watch on each. */
export async function etcdSystem (program: string, scope: Scope): Promise<System> {
  const proxies = await Promise.all([0, 1, 2].map(() => Proxy.open(scope)))
  const initial = proxies.map(({ address }, n) => `bench-${n}=http://${address}`).join()
  const members = await Promise.all(proxies.map(async (proxy, n) => {
    const port = await freePort()
    const peer = `127.0.0.1:${await freePort()}`
    const client = `http://127.0.0.1:${port}`
    proxy.setTarget(peer)
    const child = startChild(program, [
      '--name', `bench-${n}`, '--data-dir', `${scope.folder}-${n}`, '--initial-cluster', initial,
      '--listen-client-urls', client, '--advertise-client-urls', client,
      '--listen-peer-urls', `http://${peer}`, '--initial-advertise-peer-urls', `http://${proxy.address}`,
      // The default from etcd 3.5 on.
      '--pre-vote',
    ])
    scope.teardown(() => endChild(child, 'SIGKILL'))
    await waitForLine(child, /ready to serve client requests/)
    const { header: { member_id: id }, leader } = await statusOf({ port })
    return { id: BigInt(id).toString(16), pid: child.pid!, port, proxy, syncCalls: 'fsync,fdatasync', leads: id === leader }
  }))
  members.sort((a, b) => Number(b.leads) - Number(a.leads))
  const ending = new AbortController()
  scope.teardown(() => ending.abort())
  return {
    members,
    deliveries: members.map((_, first) => {
      const times: number[] = []
      void follow([...members.slice(first), ...members.slice(0, first)], times, ending.signal)
      return times
    }),
    put: ({ port }, key, value, signal) => (
      sendRequest({ port, signal }, 'POST', '/v3/kv/put', { key: base64(key), value: base64(value) })),
    termOf: async (member) => Number((await statusOf(member)).raftTerm),
  }
}

async function statusOf (member: { port: number }): Promise<Status> {
  return JSON.parse(await sendRequest(member, 'POST', '/v3/maintenance/status', {})) as Status
}

/** Watches all keys, and continues on the next member when the watch ends. */
async function follow (members: Member[], times: number[], signal: AbortSignal): Promise<void> {
  for (let turn = 0; !signal.aborted; turn++) {
    await watch(members[turn % members.length]!, times).catch(() => {})
    await sleep(100)
  }
}

async function watch ({ port }: Member, times: number[]): Promise<void> {
  // This header is `WithRequireLeader` of the Go client. Without it, a watch stays on a member that has no leader.
  const headers = { 'grpc-metadata-hasleader': 'true' }
  const outgoing = request({ host: '127.0.0.1', port, path: '/v3/watch', method: 'POST', headers, agent: false })
  outgoing.on('error', () => {}).end(JSON.stringify({ create_request: allKeys }))
  const [response] = await once(outgoing, 'response') as [IncomingMessage]
  for await (const line of createInterface(response)) if (line.includes('"events"')) times.push(performance.now())
}

import type { ChildProcess } from 'node:child_process'
import { constants } from 'node:fs'
import { access } from 'node:fs/promises'
import { endChild, freePort, startChild, waitForLine } from '../children.ts'
import type { Target } from '../load-generator/connect.ts'
import { requestBytes } from '../load-generator/request.ts'
import { sendRequest, type BenchServer } from './bench-server.ts'
import type { Certificates } from './certificates.ts'

export interface EtcdServer extends BenchServer {
  /** Kills the member that gets the requests, and starts it again. This changes `pid`. */
  crash: () => Promise<void>
}

/** Path in Debian's package etcd-server. */
const installed = '/usr/bin/etcd'

/**
 * Starts one etcd member with default settings, so every write is synced. Requests use its JSON API over HTTP. Returns
 * null when etcd is not installed.
 */
export async function startEtcd (
  dataDir: string, program = installed, mutualTls?: Certificates
): Promise<EtcdServer | null> {
  const tls = mutualTls === undefined ? {} : { certificates: mutualTls }
  return await startEtcdMembers({ folder: dataDir, count: 1, program, ...tls })
}

/** Starts three members. The leader gets all requests. */
export async function startEtcdCluster (folder: string, program: string): Promise<BenchServer | null> {
  return await startEtcdMembers({ folder, count: 3, program })
}

type Running = Target & { child: ChildProcess }

interface MemberOptions {
  folder: string
  count: number
  program: string
  /** Enables mutual TLS. */
  certificates?: Certificates
}

async function startEtcdMembers (
  { folder, count, program, certificates }: MemberOptions
): Promise<EtcdServer | null> {
  try {
    await access(program, constants.X_OK)
  } catch {
    return null
  }
  const members: { name: string, port: number, client: string, peer: string }[] = []
  const scheme = certificates === undefined ? 'http' : 'https'
  for (let n = 1; n <= count; n++) {
    const port = await freePort()
    members.push({
      name: `bench-${n}`, port, client: `${scheme}://127.0.0.1:${port}`, peer: `${scheme}://127.0.0.1:${await freePort()}`,
    })
  }
  const initial = members.map(({ name, peer }) => `${name}=${peer}`).join(',')
  const start = async ({ name, port, client, peer }: typeof members[number]): Promise<Running> => {
    const child = startChild(program, [
      '--name', name, '--data-dir', `${folder}-${name}`,
      '--listen-client-urls', client, '--advertise-client-urls', client,
      '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', initial,
      // etcd rejects writes when its database reaches this size. Long benchmarks write more than the default of 2 GiB.
      '--quota-backend-bytes', String(8 * 2 ** 30),
      ...certificates === undefined ? [] : tlsArguments(certificates),
    ])
    await waitForLine(child, /ready to serve client requests|serving (insecure )?client requests/)
    return { child, port, ...(certificates === undefined ? {} : { ca: certificates.ca }) }
  }
  const started = await Promise.all(members.map(start))
  const leader = await leaderOf(started)
  const { child, ...target } = leader
  const server: EtcdServer = {
    name: 'etcd',
    pid: child.pid!,
    pids: [child, ...started.map((member) => member.child).filter((other) => other !== child)].map(({ pid }) => pid!),
    ...target,
    stop: async () => { await Promise.all(started.map((member) => endChild(member.child))) },
    put: (key, value) => post('/v3/kv/put', { key: base64(key), value: base64(value) }),
    get: (key) => post('/v3/kv/range', { key: base64(key) }),
    async crash () {
      await endChild(leader.child, 'SIGKILL')
      leader.child = (await start(members[started.indexOf(leader)]!)).child
      server.pid = server.pids[0] = leader.child.pid!
    },
  }
  return server
}

function tlsArguments ({ caFile, server, peer }: Certificates): string[] {
  return [
    '--cert-file', server.cert, '--key-file', server.key, '--trusted-ca-file', caFile, '--client-cert-auth',
    '--peer-cert-file', peer.cert, '--peer-key-file', peer.key, '--peer-trusted-ca-file', peer.ca, '--peer-client-cert-auth',
  ]
}

async function leaderOf<Member extends Target> (members: Member[]): Promise<Member> {
  // With mutual TLS, the JSON gateway rejects all requests, because it uses the server certificate as a client.
  if (members.length === 1) return members[0]!
  for (;;) {
    for (const member of members) {
      const status = JSON.parse(await sendRequest(member, 'POST', '/v3/maintenance/status', {})) as {
        leader?: string, header: { member_id: string }
      }
      if (status.leader === status.header.member_id) return member
    }
    await new Promise((resolve) => { setTimeout(resolve, 100) })
  }
}

function post (path: string, body: object): Buffer {
  return requestBytes('POST', path, { body: JSON.stringify(body) })
}

export function base64 (text: string): string {
  return Buffer.from(text).toString('base64')
}

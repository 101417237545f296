import { injectFaults } from '../disks/faulty-calls.ts'
import type { Proxy } from './proxy.ts'
import type { Route } from './wire.ts'

/** A member of a cluster of Changewell or etcd. */
export interface FaultTarget {
  id: string
  pid: number
  proxy: Proxy
  /** The system calls with which the member waits for its disk. */
  syncCalls: string
}

/** Starts a fault in a cluster of three. Returns a function that ends it. */
export type Fault = (victim: FaultTarget, others: FaultTarget[]) => Promise<() => unknown>

/** Each write must contain this text, so that it needs a large packet. */
export const padding = 'x'.repeat(2000)

const disk = ({ pid, syncCalls }: FaultTarget, effect: string) => injectFaults(pid, [`${syncCalls}:${effect}`])
const slowDisk = (member: FaultTarget) => disk(member, 'delay_enter=500ms')

/** Faults of one member, which is the leader or a follower. */
export const memberFaults = {
  'hanging disk': (victim) => disk(victim, 'delay_enter=1000s'),
  'failing disk': (victim) => disk(victim, 'error=EIO'),
  'slow disk': slowDisk,
  async 'no incoming connections' (victim) {
    victim.proxy.cut('*')
    return healer([victim])
  },
  async 'no outgoing connections' (victim, others) {
    for (const { proxy } of others) proxy.cut(victim.id)
    return healer(others)
  },
  async 'lost large packets' (victim, others) {
    for (const other of others) setRoute(victim, other, { packetBytesMax: 1400 })
    return healer([victim, ...others])
  },
} satisfies Record<string, Fault>

/** Faults of all members. */
export const clusterFaults = {
  async 'slow disks' (first, others) {
    const ends = await Promise.all([first, ...others].map(slowDisk))
    return () => Promise.all(ends.map((end) => end()))
  },
  /** The delays apply to each direction. The first member is the most distant one. */
  async 'sites 30 to 80 ms apart' (first, others) {
    const [second, third] = others as [FaultTarget, FaultTarget]
    setRoute(first, second, { delayMs: 80 })
    setRoute(first, third, { delayMs: 55 })
    setRoute(second, third, { delayMs: 30 })
    return healer([first, ...others])
  },
} satisfies Record<string, Fault>

function setRoute (one: FaultTarget, other: FaultTarget, route: Route): void {
  one.proxy.routes.set(other.id, route)
  other.proxy.routes.set(one.id, route)
}

function healer (members: FaultTarget[]): () => void {
  return () => { for (const { proxy } of members) proxy.healAll() }
}

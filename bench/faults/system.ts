import type { FaultTarget } from '../../test/support/cluster/faults.ts'

export interface Member extends FaultTarget {
  port: number
}

/** A running cluster of three, with readers on each member. Each reader knows all members. */
export interface System {
  /** The leader comes first. */
  members: Member[]
  /** The `performance.now()` times at which each reader has received a change. */
  deliveries: number[][]
  put: (member: Member, key: string, value: string, signal: AbortSignal) => Promise<unknown>
  termOf: (member: Member) => Promise<number>
}

export interface Scope {
  /** Prefix of the data directories. */
  folder: string
  /** Registers work for the end of the measurement. */
  teardown: (end: () => unknown) => void
}

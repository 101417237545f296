/** A consumer is a program that reads a tenant, and reports which revision it has applied. */

/** In the order of a list: problems come first. */
export const consumerStates = ['rejected', 'late', 'silent', 'current'] as const

export type ConsumerState = typeof consumerStates[number]

export interface ConsumerReport {
  name: string
  /** Distinguishes the processes of one program. */
  instance: string
  /** The consumer has applied all changes up to this revision. */
  revision: number
  /** Undefined if the consumer reads all collections of its tenant. */
  collections?: string[]
  /** True if the consumer reads effective values. */
  inherit: boolean
  rejected?: { revision: number, reason: string }
}

export interface Consumer extends ConsumerReport {
  tenant: string
  /** Absent for anonymous callers. */
  identity?: string
  state: ConsumerState
  /** Number of changes that concern the consumer, and that it has not applied. */
  lag: number
  /** Age of the oldest of these changes. */
  lagSeconds: number
  /** ISO 8601. */
  reportedAt: string
}

export interface ConsumerList {
  consumers: Consumer[]
  counts: Record<ConsumerState, number>
  /** Names of the nodes that did not respond. Consumers that report to them are missing. */
  unreachable: string[]
  /** Above 0 if all responding nodes have just restarted: the time until all consumers have reported again. */
  incompleteSeconds: number
}

/** A consumer is a program that reads a tenant, and reports which revision it has applied. */
import type { RequestCounts } from './requests.ts'

export const consumerStates = ['failed', 'rejected', 'late', 'silent', 'current'] as const

export type ConsumerState = typeof consumerStates[number]

/** The state and the readiness in one word, for people. In the order of a list: problems come first. */
export const conditions = ['failed', 'rejected', 'unready', 'late', 'silent', 'starting', 'current'] as const

export type Condition = typeof conditions[number]

export const readinessStates = ['starting', 'ready', 'unready'] as const

/** The result of the probe of a process. See docs/internals/readiness.md. */
export interface Readiness {
  state: typeof readinessStates[number]
  /** The last failure. The text comes from a reader, so escape it. */
  reason?: string
  /** Only with `starting`: the process cannot start, and the values are not the cause. */
  blocked?: boolean
}

/** With the last time of each event, or else -Infinity. */
export interface Probe extends Readiness {
  /** It has become unready. A start that never passes does not renew this time. */
  unreadyAt: number
  /** It has left the state `unready`. */
  recoveredAt: number
  /** It has become ready. */
  readyAt: number
  /** Only for a workload: it has become unready again, without having been ready in between. */
  relapsedAt?: number
}

/** A signal from outside has ended the process, or the program has ended by itself after a good start. */
export const endCauses = ['request', 'program'] as const

export type EndCause = typeof endCauses[number]

export interface Rejection {
  revision: number
  reason: string
  trial?: string
  /** The process has left the trial while it was unready and reached no node, and has then recovered. */
  cutOff?: boolean
}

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
  /** The id of the trial in the state of `revision`. */
  trial?: string
  rejected?: Rejection
  /** The collections whose sealed values the program gets as ciphertext, or not at all. */
  keepsSealed?: string[]
  /** Absent without a probe. */
  readiness?: Readiness
  /** Since the start of the process. Absent if it does not count its requests. */
  requests?: RequestCounts
  /** The process does its work and ends. */
  job?: boolean
  /** A controller reports for all instances of the program. */
  workload?: boolean
  /** A controller reports for an extra instance, which exists only during a trial. */
  spare?: boolean
}

export interface Consumer extends Omit<ConsumerReport, 'trial'> {
  /** The ids of the rollouts in its trial. */
  trials?: number[]
  tenant: string
  /** Nodes of 0.2.0 omit this field and `ageSeconds`. */
  tenantId?: string
  /** Absent for anonymous callers. */
  identity?: string
  state: ConsumerState
  /** Number of changes that concern the consumer, and that it has not applied. */
  lag: number
  /** Age of the oldest of these changes. */
  lagSeconds: number
  /** ISO 8601. */
  reportedAt: string
  ageSeconds?: number
  /** Time since the consumer has fallen silent. Absent with `revoked`. */
  silentSeconds?: number
  /** The consumer is silent because its credentials can no longer read the tenant. */
  revoked?: true
  /** Only in the list for one write: this write has caused the rejection or the failure. */
  causedByWrite?: true
  /** Only in the list for one write: the consumer has moved on, and a value of this write has been replaced. */
  replaced?: true
}

export interface ConsumerList {
  consumers: Consumer[]
  /** Nodes of 0.2.0 omit `failed`. */
  counts: Record<ConsumerState, number>
  /** Nodes up to 0.4.0 omit this field. */
  conditions?: Record<Condition, number>
  /** Names of the nodes that did not respond, while consumers of theirs have not appeared at another node. */
  unreachable: string[]
  /** Names of the nodes that have just restarted. Nodes of 0.2.0 omit this field and the next two. */
  restarted?: string[]
  /** Only nodes of 0.3.0 list nodes here, at which replicas wait long for a connection. */
  busy?: string[]
  /** Names of the nodes that had no room for a report from these tenants. */
  full?: string[]
  /** Above 0 if nodes have restarted or are full: the time until their consumers have reported again. */
  incompleteSeconds: number
}

/** The last readiness of a process says nothing after its end. */
export function isLive ({ state }: Pick<Consumer, 'state'>): boolean {
  return state !== 'silent' && state !== 'failed'
}

export function conditionOf (consumer: Pick<Consumer, 'state' | 'readiness'>): Condition {
  const { state, readiness } = consumer
  if (!isLive(consumer) || state === 'rejected') return state
  return readiness === undefined || readiness.state === 'ready' ? state : readiness.state
}

export function countConditions (consumers: Consumer[]): Record<Condition, number> {
  const counts = { failed: 0, rejected: 0, unready: 0, late: 0, silent: 0, starting: 0, current: 0 }
  for (const consumer of consumers) counts[conditionOf(consumer)]++
  return counts
}

/** Also accepts the list of a node up to 0.4.0, which knows no probes. */
export function conditionsIn ({ counts, conditions }: ConsumerList): Record<Condition, number> {
  return conditions ?? { ...countConditions([]), ...counts }
}

/** Returns the last failure of the probe of a live consumer. The text comes from a reader, so escape it. */
export function probeFailureOf (consumer: Pick<Consumer, 'state' | 'readiness'>): string | undefined {
  const { readiness } = consumer
  return isLive(consumer) && readiness?.state !== 'ready' ? readiness?.reason || undefined : undefined
}

/** Returns a sentence for each reason why consumers can be missing from a list. */
export function gapsOf (list: Omit<ConsumerList, 'consumers' | 'counts'>): string[] {
  const { unreachable, restarted, busy = [], full = [], incompleteSeconds } = list
  const gaps: string[] = []
  if (unreachable.length > 0) gaps.push(`There is no response from ${unreachable.join(', ')}.`)
  if (restarted === undefined && incompleteSeconds > 0) gaps.push('The cluster has just restarted.')
  for (const name of restarted ?? []) gaps.push(`The node ${name} has just restarted.`)
  for (const name of busy) gaps.push(`Many instances are reconnecting to the node ${name}.`)
  for (const name of full) gaps.push(`The node ${name} has no room for more reports (CHANGEWELL_CONSUMERS_MAX).`)
  return gaps
}

/** Returns the name of a consumer for a message. The text comes from a reader, so escape it. */
export function consumerName ({ name, instance, tenant }: Pick<Consumer, 'name' | 'instance' | 'tenant'>): string {
  return `${name}${instance === '' ? '' : ` (${instance})`} in ${tenant}`
}

/** Says why a consumer is not current. The text comes from a reader, so escape it. */
export function consumerProblem ({ state, revision, rejected, revoked, readiness }: Consumer): string {
  if (state === 'silent') return `${revoked ? 'lost its access' : 'stopped reporting'} at revision ${revision}`
  if (rejected === undefined && readiness !== undefined && readiness.state !== 'ready') return readinessText(readiness)
  if (rejected === undefined) return `still at revision ${revision}`
  return `${state === 'failed' ? 'failed with' : 'rejects'} revision ${rejected.revision}: ${rejected.reason}`
}

/** Describes a process that is not ready. The text comes from a reader, so escape it. */
export function readinessText ({ state, reason, blocked }: Readiness): string {
  const starting = blocked === true ? 'is blocked' : 'is starting'
  return `${state === 'starting' ? starting : 'is not ready'}${reason ? `: ${reason}` : ''}`
}

/** The reason comes from a reader, so escape the text. */
export function rejectionText (rejected: Rejection, hasFailed: boolean): string {
  const { revision, reason, trial } = rejected
  if (trial !== undefined) return `${hasFailed ? 'has ended with' : 'rejects'} the trial: ${reason}`
  return `${hasFailed ? 'failed with' : 'rejects'} revision ${revision}: ${reason}`
}

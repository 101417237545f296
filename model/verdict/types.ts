/* The input and the result of `judge`. Times are in milliseconds, on any one clock. */
import type { EndCause, Probe, Rejection } from '../consumer.ts'

export interface InstanceName {
  /** The name of the tenant. */
  tenant: string
  name: string
  instance: string
}

export interface End {
  /**
   * - `left`: it has said goodbye
   * - `failed`: it has ended with an error that blames the values
   * - `lost`: it has fallen silent, or has reported another crash
   * - `missing`: its node is down or restarts, or its controller is away
   */
  how: 'left' | 'failed' | 'lost' | 'missing'
  at: number
  /** Later than `at` while processes return that lost their connection at the same time. */
  quietSince: number
  /** Until this time, the process is probably reconnecting. */
  awaitedUntil: number
  /** With `left`, if the process knows the cause. */
  by?: EndCause | undefined
  /** With `lost`: the process has reported its crash, and does not blame the values. */
  reason?: string
}

/** One run of an instance, from its start to its end. */
export interface Process extends InstanceName {
  /** Equal for all processes with one tenant and name. */
  program: string
  /** The identity for whose share it counts. */
  owner?: string | undefined
  startedAt: number
  reportedAt: number
  end?: End | undefined
  probe?: Probe | undefined
  isJob?: boolean | undefined
  /** A controller reports for all instances of the program. */
  isWorkload?: boolean | undefined
  /** A controller reports for an extra instance, which exists only during a trial. */
  isSpare?: boolean | undefined
  /**
   * - `applied`, `late`, `rejected`: it has confirmed the values, has not yet, or refuses them
   * - `doubt`: it rejects a state that has this write and another new one
   * - `superseded`: it had the values, until a later write replaced one
   * - `skipped`: it has gone on to that write without them
   */
  values: 'applied' | 'late' | 'rejected' | 'doubt' | 'superseded' | 'skipped'
  /** Before the write, it rejected its values, lacked them for long, or was unready. */
  wasUnwell: boolean
  /** It has ended before the write, and its values have changed in between. */
  isOutdated?: boolean
  /** It has failed with a later write, or has ended with the trial of another one. */
  failedLater?: boolean
  /** The last revision that it has applied. */
  revision: number
  rejected?: Rejection | undefined
  revoked?: true | undefined
}

export type EndedProcess = Process & { end: End }

export function hasEnded<Each extends Process> (process: Each): process is Each & { end: End } {
  return process.end !== undefined
}

/** How a program ran before the write. The API and stored rollouts call these `habits`. */
export interface Baseline {
  program: string
  /** The usual life of a process. Absent if most of them kept running. */
  lifeMs?: number
  saysGoodbye?: boolean
  /** The number of instances that were unwell. */
  unwell: number
}

export interface Rules {
  /** The time for which the processes must run with the values. */
  bakeMs: number
  /** The time for which they have, since the first good verdict without `bakeMs`. */
  watchedMs: number
  /** No process may be lost or unwell. */
  isStrict?: boolean | undefined
  consumersMin?: number | undefined
  /** From an earlier verdict on the same write. Nodes forget old processes. */
  habits?: Baseline[] | undefined
}

export interface Facts {
  now: number
  writtenAt: number
  /** The command has changed nothing, so the values are those that the processes had before. */
  isRepeat: boolean
  /** Those that the write concerns, including the ones that have ended. */
  processes: Process[]
  /** Sentences that say why processes can be absent from this list. */
  gaps: string[]
  /** The gaps will close without help. */
  isReturning?: boolean
}

export const verdictResults = ['good', 'bad', 'unknown'] as const

export const badCauses = ['rejected', 'failed', 'restarts', 'lost', 'vanished', 'unready'] as const
export const verdictCauses = [
  ...badCauses, 'replaced', 'doubt', 'late', 'starting', 'incomplete', 'absent', 'ended',
  'too-few', 'baking',
] as const

export type VerdictCause = typeof verdictCauses[number]

export interface Finding extends InstanceName {
  problem: string
}

/** The first instances of a group, and their total number. */
export interface Findings {
  count: number
  instances: Finding[]
}

export interface Verdict {
  result: typeof verdictResults[number]
  /** Absent if the result is good. */
  cause?: VerdictCause
  /** One sentence without a full stop. It has names that readers have chosen, so escape it. */
  summary: string
  /** The number of instances that run with the values, and of those that should. */
  running: number
  expected: number
  /** The instances behind `cause`. */
  suspects: Findings
  /** The instances that have ended since the write. */
  ended: Findings
  /** The instances that do not count because of another problem. */
  ignored: Findings
  gaps: string[]
  /** Processes are reconnecting after the loss of a node or proxy, so a deadline should wait. */
  isReturning: boolean
  /** An undo would restore values that are known to be bad, or would not help. */
  keepsWrite: boolean
  habits: Baseline[]
}

export const baselinesMax = 100

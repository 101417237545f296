import type { FastifyBaseLogger } from 'fastify'
import type { WriteDraft } from '../../../model/types.ts'
import { writePhases, type WritePhase, type WriteTimes } from '../../../model/write-phases.ts'
import type { NodeId } from '../core/index.ts'

export interface SlowWrite {
  /** Time of the response to the client, in ISO 8601. */
  time: string
  requestId: string
  /** The place of the first change. Undefined if the change has no tenant, collection or key. */
  tenant: string | undefined
  collection: string | undefined
  key: string | undefined
  /** Number of changes in the write. */
  changes: number
  /** The node that received the write from the client. */
  node: NodeId
  /** The leader that received the write. Null if there was no leader. */
  leader: NodeId | null
  durationMs: number
  slowestPhase: WritePhase
  phasesMs: WriteTimes
}

export interface SlowWritesOptions {
  /** Writes that take longer are slow. 0 disables the list and the log. */
  limitMs: number
  nodeId: () => NodeId
  logger: FastifyBaseLogger
}

/** Maximum number of writes that each node remembers. */
const writesMax = 100

/** Minimum time between two log lines, because an overloaded leader makes every write slow. */
const logIntervalMs = 1000

/** Logs the slow writes that this node receives from clients, and remembers the newest ones. */
export class SlowWrites {
  /** Infinity if the list is disabled. */
  readonly limitMs: number
  /** The newest write is last. */
  readonly list: SlowWrite[] = []
  readonly #options: SlowWritesOptions
  #loggedAt = -Infinity
  /** Number of slow writes since the last log line. */
  #unlogged = 0

  constructor (options: SlowWritesOptions) {
    this.#options = options
    this.limitMs = options.limitMs === 0 ? Infinity : options.limitMs
  }

  add (draft: WriteDraft, requestId: string, leader: NodeId | null, times: WriteTimes): void {
    const { nodeId, logger } = this.#options
    const { tenant, collection, key } = draft.then[0] ?? draft.else?.[0] ?? {}
    const write = {
      requestId,
      tenant,
      collection,
      key,
      changes: draft.then.length,
      node: nodeId(),
      leader,
      durationMs: Math.round(Object.values(times).reduce((sum, duration) => sum + duration)),
      slowestPhase: writePhases.reduce((slowest, phase) => times[phase] > times[slowest] ? phase : slowest),
      phasesMs: times,
    }
    const now = performance.now()
    if (now - this.#loggedAt < logIntervalMs) this.#unlogged++
    else {
      logger.warn(this.#unlogged === 0 ? write : { ...write, omitted: this.#unlogged }, 'slow write')
      this.#loggedAt = now
      this.#unlogged = 0
    }
    this.list.push({ time: new Date().toISOString(), ...write })
    if (this.list.length > writesMax) this.list.shift()
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import { ImageError } from '../../../storage/snapshots/image.ts'
import type { Message, NodeId } from '../core/index.ts'
import type { Admission } from '../membership/admission.ts'
import { decodeForwarded, encodeResult, methods } from '../requests/forwarding.ts'
import type { LeaderQueries } from '../requests/leader-queries.ts'
import type { Router } from '../requests/router.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { damageFix } from '../snapshot-transfer/create.ts'
import type { SnapshotFetcher } from '../snapshot-transfer/fetch.ts'
import type { Transport } from '../transport/index.ts'

export interface PeerDispatcherOptions {
  /** Null while this node does not participate in a cluster. */
  runtime: () => Pick<Runtime, 'leader' | 'step' | 'flushNow' | 'reportBusy' | 'reportSnapshot'> | null
  appliedIndex: () => number
  router: Pick<Router, 'answer'>
  admission: Pick<Admission, 'answer'> & { reachability: Pick<Admission['reachability'], 'answer'> }
  queries: Pick<LeaderQueries, 'respond'>
  fetched: Pick<SnapshotFetcher, 'receive'>
  transport: Pick<Transport, 'request'>
  log: FastifyBaseLogger
}

const reportTimeoutMs = 5000
const reportRetryMs = 500

/** A damaged database stays damaged, so each further download only loads both nodes. */
const damagedRetryMs = 60_000

const empty = Buffer.alloc(0)

/** The body of `snapshotFailed` if the database of the leader is damaged. */
const sourceDamaged = Buffer.from('damaged')

/** Passes the messages and requests of peers to the parts of this node that handle them. */
export class PeerDispatcher {
  readonly #options: PeerDispatcherOptions

  constructor (options: PeerDispatcherOptions) {
    this.#options = options
  }

  receive (message: Message): void {
    const { fetched } = this.#options
    const runtime = this.#options.runtime()
    if (runtime === null) return
    if (message.type !== 'snapshot') return runtime.step(message)
    // The core gets this message only after the snapshot has been downloaded.
    fetched.receive(message).then(
      (received) => { if (received !== null) runtime.step(received) },
      (error: Error) => this.#reportFailure(message.from, error))
  }

  /** The leader offers the snapshot again when it gets this report. */
  #reportFailure (leader: NodeId, error: Error): void {
    const { log, transport } = this.#options
    const report = (body: Buffer): void => {
      transport.request(leader, methods.snapshotFailed, body, reportTimeoutMs).catch(() => {})
    }
    if (error instanceof ImageError && error.code === 'IMAGE_SOURCE_DAMAGED') {
      log.error({ leader, err: error }, `the database of the leader is damaged, retrying in a minute. ${damageFix}`)
      setTimeout(report, damagedRetryMs, sourceDamaged).unref()
    } else {
      log.warn({ err: error }, 'failed to fetch snapshot')
      report(empty)
    }
  }

  /**
   * Reports an installed snapshot to the leader. This is necessary because the Raft response can be lost. The leader
   * sends no log entries to this node until the leader knows that the snapshot is installed. Retries until the leader
   * confirms or newer entries arrive.
   */
  async reportInstalled (index: number, signal: AbortSignal): Promise<void> {
    const { appliedIndex, transport } = this.#options
    while (!signal.aborted && appliedIndex() <= index) {
      const leader = this.#options.runtime()?.leader ?? null
      try {
        if (leader !== null) {
          await transport.request(leader, methods.snapshotInstalled, empty, reportTimeoutMs)
          return
        }
      } catch {
        // Retry. The cluster may have a new leader by then.
      }
      await sleep(reportRetryMs, undefined, { signal }).catch(() => {})
    }
  }

  /** @throws Error for a method that this release does not know */
  async answer (from: NodeId, method: number, body: Buffer): Promise<Buffer> {
    const { router, admission, queries, log } = this.#options
    switch (method) {
      case methods.propose: {
        const forwarded = decodeForwarded(body)
        log.debug({ from, ...forwarded.origin }, 'received forwarded proposal')
        this.#options.runtime()?.reportBusy(from)
        const result = encodeResult(await router.answer(forwarded))
        // Send delayed messages now. The peer needs the commit index to apply the write and respond to its client.
        this.#options.runtime()?.flushNow(from)
        return result
      }
      case methods.snapshotFailed:
        if (body.equals(sourceDamaged)) log.error({ from }, `a follower found damage in the database of this node. ${damageFix}`)
        this.#options.runtime()?.reportSnapshot(from, false)
        return empty
      case methods.snapshotInstalled:
        this.#options.runtime()?.reportSnapshot(from, true)
        return empty
      case methods.join:
        return await admission.answer(body)
      case methods.checkReachability:
        return await admission.reachability.answer(body)
      case methods.query:
        return await queries.respond(body)
      default:
        throw new Error(`unknown request ${method}; the peer may run a newer release`)
    }
  }
}

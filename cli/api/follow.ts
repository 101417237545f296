import { stderr } from 'node:process'
import { addAbortSignal } from 'node:stream'
import { Backoff, type PauseOptions } from '../../clients/node/src/backoff.ts'
import { ChangewellError, isRejection as isPermanent } from '../../clients/node/src/error.ts'
import { parseLine } from '../../clients/node/src/feed.ts'
import { linesOf } from '../../clients/node/src/http.ts'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { splitMembers } from '../../model/json/envelope.ts'
import { changingToken, openStreamCall, RejectedError } from './call.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { clusterIdOf, FeedCursor, type Position } from './feed-cursor.ts'
import { inheriting } from './inheritance.ts'
import { SignedOutError } from './session.ts'

export type { Position }

export interface FollowOptions {
  /**
   * True to include inherited values, but no child tenants. The default is true for a collection.
   */
  inherits?: boolean | undefined
  /**
   * Gets a sentence for each gap. With it, a gap at the start is no error, and no step stands for a
   * gap.
   */
  onGap?: (reason: string) => void
  /** Ends the feed, also while it waits for a change or for its next attempt. */
  signal?: AbortSignal
}

export interface Step extends Position {
  /** The change as JSON text. Null if no change up to `revision` matches the query. */
  change: Buffer | null
}

/**
 * Maximum time until a node starts to respond. Then the heartbeats show that the connection works.
 */
const responseTimeoutMs = 20_000

/** The longest pause between two attempts while all nodes are stale. */
const stalePauseMsMax = 30_000

/**
 * Follows the feed of a tenant or collection. After the first step, reconnects after errors, and
 * prints a warning if it cannot continue at its position. Deleted history is no obstacle if it had
 * no change for the feed.
 *
 * @param position where the feed resumes, or null to start with new changes
 * @throws ExplainedError if the first connection fails, if the place is deleted, or if the caller
 * loses access
 */
export async function * follow (
  urls: string, name: string, position: Position | null, options: FollowOptions
): AsyncGenerator<Step> {
  const { inherits, onGap } = options
  const cursor = await FeedCursor.open({ urls, name, inherits, onGap, warn }, position)
  yield * new FeedReader(urls, cursor, options).steps()
}

/** When the next attempt starts. */
type Retry = 'at-once' | 'after-pause'

/** Reads one stream after another, and decides which errors end the feed. */
class FeedReader {
  readonly #urls: string
  readonly #cursor: FeedCursor
  readonly #options: FollowOptions
  readonly #backoff = new Backoff(new Set(), 1000)
  /** Until the feed has started, most errors end it. */
  #isStarted = false
  /** The last warning of the current outage, which is not repeated. */
  #reportedReason = ''
  /** Time of the first response of a stale node in the current outage. */
  #staleSince: number | null = null

  constructor (urls: string, cursor: FeedCursor, options: FollowOptions) {
    this.#urls = urls
    this.#cursor = cursor
    this.#options = options
  }

  async * steps (): AsyncGenerator<Step> {
    const { signal } = this.#options
    const isAborted = (): boolean => signal?.aborted === true
    while (!isAborted()) {
      let retry: Retry
      try {
        retry = yield * this.#readStream()
      } catch (thrown) {
        if (isAborted()) return
        retry = yield * this.#recover(explained(thrown, this.#urls))
      }
      if (retry === 'at-once') continue
      const pause = this.#staleSince === null ? {} : stalePause(this.#staleSince)
      await keepAlive(this.#backoff.pause(0, { ...pause, signal }))
    }
  }

  async * #readStream (): AsyncGenerator<Step, Retry> {
    const cursor = this.#cursor
    const { signal } = this.#options
    if (cursor.hasClusterChanged) await cursor.switchCluster()
    const send = await openStreamCall(this.#urls, { timeoutMs: responseTimeoutMs })
    await cursor.crossEmptyGap(send)
    const request = inheriting(send, !cursor.inherits)
    const { headers, body } = await request('GET', cursor.path, { accept: 'application/x-ndjson' })
    if (signal !== undefined) addAbortSignal(signal, body)
    const clusterId = String(headers['changewell-cluster-id'])
    cursor.onStream(clusterId)
    if (cursor.hasClusterChanged) {
      body.destroy()
      if (this.#isStarted) return 'at-once'
      throw new ExplainedError(
        `this is cluster ${clusterId}, but the position belongs to cluster ${cursor.clusterId}. ` +
        'Correct --url. If the cluster was restored from a backup, delete the position file.', 2)
    }
    for await (const lines of linesOf(body)) {
      for (let start = 0, end; start < lines.length; start = end + 1) {
        end = lines.indexOf('\n', start)
        const line = lines.subarray(start, end)
        const { head } = parseLine(line)
        const revision = head.progress?.lastRevision ?? head.revision
        cursor.advance(revision, head.type)
        this.#succeeded()
        const isAtEnd = head.progress?.atEnd === true
        if (isAtEnd && cursor.isCountDue) await cursor.countChildren(send, revision)
        const change = head.progress === undefined ? withoutOwnSource(line) : null
        yield { clusterId, revision, children: cursor.children, change }
      }
    }
    return 'after-pause'
  }

  #succeeded (): void {
    this.#isStarted = true
    this.#reportedReason = ''
    this.#staleSince = null
    this.#backoff.succeeded()
  }

  /** @throws the error if the feed cannot continue */
  async * #recover (error: ExplainedError): AsyncGenerator<Step, Retry> {
    const cursor = this.#cursor
    const { clusterId } = cursor
    const acceptsGaps = this.#options.onGap !== undefined
    const rejection = error instanceof RejectedError ? error : null
    const gap = cursor.updateGap(rejection)
    if (gap === 'unexamined') return 'at-once'
    if (gap === 'examined' && acceptsGaps) this.#isStarted = true
    // This error arrives inside a stream, whose cluster id has already been compared.
    if (rejection?.code === 'INHERITANCE_CHANGED' && clusterId !== undefined) {
      const revision = rejection.problem.revision!
      this.#isStarted = true
      cursor.skipInheritanceChange(revision)
      // Scripts must run, because many inherited values can have changed.
      yield { clusterId, revision, change: acceptsGaps ? null : inheritanceChange(revision) }
      return 'at-once'
    }
    if (!this.#isStarted || error instanceof SignedOutError) throw error
    if (rejection?.code === 'CREDENTIAL_EXPIRED') {
      if (await changingToken(this.#urls) === undefined) throw error
      // The end of a stream is no fault, because the next request has a new token. A rejected
      // request is one.
      const isEndOfStream = clusterIdOf(rejection) === undefined
      if (isEndOfStream) return 'at-once'
    } else if (rejection !== null) {
      this.#handleRejection(rejection)
    }
    this.#reportOutage(error)
    return 'after-pause'
  }

  /** @throws the error if the cluster of the position would reject every further attempt */
  #handleRejection (error: RejectedError): void {
    this.#cursor.onRejection(error)
    if (this.#cursor.hasClusterChanged) return
    const isMisdirected = error.problem.status === 421
    if (isPermanent(error.cause) || isMisdirected) throw error
    this.#cursor.skipGap(error)
  }

  #reportOutage (error: ExplainedError): void {
    // The other sentences of the message contain advice for commands that do not reconnect.
    const reason = error.message.replace(/\. .*$/s, '.')
    if (reason !== this.#reportedReason) warn(`${reason} Reconnecting.`)
    this.#reportedReason = reason
    const isStale = error instanceof RejectedError && error.code === 'NODE_STALE'
    if (isStale) this.#staleSince ??= performance.now()
  }
}

/** Each attempt connects to all nodes, so the pauses grow faster than those of a replica. */
function stalePause (staleSince: number): PauseOptions {
  return { randomMsMax: stalePauseMsMax, limitMs: 1000 + performance.now() - staleSince }
}

/**
 * The node does not list the values that change when sharing starts or ends. The time is that of
 * this machine.
 */
function inheritanceChange (revision: number): Buffer {
  const timestamp = new Date().toISOString()
  return Buffer.from(JSON.stringify({ revision, timestamp, type: 'inheritance-changed' }))
}

/** Removes `from` from an own change, so that programs get the same text from every release. */
function withoutOwnSource (change: Buffer): Buffer {
  const members = splitMembers(change)!
  if (members.get('from')?.equals(members.get('tenant')!) !== true) return change
  members.delete('from')
  const texts = [...members].map(([name, value]) => `${JSON.stringify(name)}:${value.toString()}`)
  return Buffer.from(`{${texts.join()}}`)
}

/** Converts the errors of a stream. */
function explained (error: unknown, url: string): ExplainedError {
  if (error instanceof ExplainedError) return error
  const problem = ChangewellError.from(error)
  return problem.status === null
    ? new ExplainedError(problem.message)
    : new RejectedError(problem, 'GET', url)
}

function warn (message: string): void {
  stderr.write(`changewell: ${message}\n`)
}

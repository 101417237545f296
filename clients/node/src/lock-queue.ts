import type { Backoff } from './backoff.ts'
import { assertName } from './checks.ts'
import { ChangewellError, closedConnection, dependsOnNode } from './error.ts'
import { parseLine } from './feed.ts'
import { linesOf, type Http } from './http.ts'
import type { LockChange } from './lock-loss.ts'
import { keyPath, keysPath, parseResponse, quickAttemptMs, request, type Received } from './request.ts'
import { withLimit } from './wait.ts'
import { assertRevision } from './writes.ts'

/** The key of a holder or a waiter. */
export interface Contender {
  key: string
  revision: number
  lease: string
}

export interface QueueState {
  /** The holder first, and then the waiters in their order. */
  contenders: Contender[]
  /** The list contains all changes up to this revision. */
  revision: number
  /** True if the tenant only inherits the collection. The first contender creates the tenant's own collection. */
  isInherited?: true
}

interface WaitOptions {
  /** Undefined waits for any key of the lock. */
  key: string | undefined
  /** Delays the return after a failure. */
  backoff: Backoff
  signal: AbortSignal | undefined
  timeoutMs?: number | undefined
}

const nodeCheckMs = 500

/**
 * The keys of one lock. All clients must follow the same rules: see docs/start/locks.md. All reads are linearizable,
 * and ignore inherited keys.
 */
export class LockQueue {
  readonly http: Http
  readonly tenant: string
  readonly collection: string
  readonly name: string

  /** @throws TypeError if a name is missing */
  constructor (http: Http, tenant: string, collection: string, name: string) {
    assertName('The name of the collection', collection)
    assertName('The name of the lock', name)
    this.http = http
    this.tenant = tenant
    this.collection = collection
    this.name = name
  }

  /** @param data JSON text */
  join (lease: string, data: string, signal: AbortSignal): Promise<Contender> {
    const key = `${this.name}/${lease}`
    return request(this.http, keyPath(this.tenant, this.collection, key), {
      method: 'PUT',
      headers: { 'content-type': 'application/json', 'if-none-match': '*', 'idempotency-key': `lock-${lease}` },
      body: `{"lease":"${lease}","data":${data}}`,
      attemptMs: quickAttemptMs,
      signal,
    }, ({ text }) => {
      const written = JSON.parse(text)
      assertRevision(written)
      return { key, lease, revision: written.revision }
    })
  }

  /**
   * @param options.prefix selects a part of the keys
   * @param options.isBackground if true, the request does not keep the process running
   */
  async read (
    signal: AbortSignal | undefined, { prefix = `${this.name}/`, isBackground = false } = {}
  ): Promise<QueueState> {
    const path = `${keysPath(this.tenant, this.collection)}?values=false&prefix=${encodeURIComponent(prefix)}`
    const keys: Contender[] = []
    const options = { attemptMs: quickAttemptMs, signal, isBackground }
    let revision: number | undefined
    for (let after = ''; ;) {
      const page = await request(this.http, path + after, options, (received) => (
        { ...parseResponse(received.text, 'keys'), revision: revisionOf(received) }))
      revision ??= page.revision as number
      keys.push(...page.keys)
      if (typeof page.next !== 'string') break
      after = `&after=${encodeURIComponent(page.next)}`
    }
    const contenders = keys.filter(({ key, lease }) => lease !== undefined && key === `${this.name}/${lease}`)
    return { contenders: contenders.sort((a, b) => a.revision - b.revision), revision }
  }

  /** Like `read`, but a collection that the tenant only inherits has an empty queue. */
  async readOrInherited (signal: AbortSignal | undefined): Promise<QueueState> {
    const readOwn = (): Promise<QueueState | undefined> => this.read(signal).catch((error: ChangewellError) => {
      if (error?.code !== 'COLLECTION_NOT_FOUND') throw error
      return undefined
    })
    const own = await readOwn()
    if (own !== undefined) return own
    const path = `${keysPath(this.tenant, this.collection)}?values=false&limit=1&inherit=true`
    const revision = await request(this.http, path, { attemptMs: quickAttemptMs, signal }, revisionOf)
    // The first contender can have joined before this revision.
    return await readOwn() ?? { contenders: [], revision, isInherited: true }
  }

  /** Returns the JSON text of a contender, or undefined if it has left the queue. */
  async textOf ({ key, revision }: Contender, signal: AbortSignal | undefined): Promise<string | undefined> {
    try {
      const path = keyPath(this.tenant, this.collection, key)
      const { head, text } = await request(this.http, path, { attemptMs: quickAttemptMs, signal }, (received) => (
        parseLine(Buffer.from(received.text))))
      return head.revision === revision ? text.bytes.toString('utf8', text.start, text.end) : undefined
    } catch (error) {
      if (['KEY_NOT_FOUND', 'COLLECTION_NOT_FOUND'].includes((error as ChangewellError).code)) return undefined
      throw error
    }
  }

  /**
   * Waits for a change of a key, its collection or its tenant, and returns it. Returns undefined after a failure, after
   * the time limit and when the signal aborts. Never rejects, and does not keep the process running.
   *
   * The feed does not report the rename of an ancestor, so a long wait needs a time limit or another check.
   */
  async changed (
    { revision: since, isInherited }: Omit<QueueState, 'contenders'>, { key, backoff, signal: outer, timeoutMs }: WaitOptions
  ): Promise<LockChange | undefined> {
    const { http, tenant, collection } = this
    const query = Object.entries({ tenant, collection, key, inherit: isInherited, since })
      .flatMap(([name, value]) => value === undefined ? [] : `${name}=${encodeURIComponent(value)}`).join('&')
    const node = http.nodes.current
    return await withLimit(outer, timeoutMs, async (signal, abort) => {
      // A stream needs long to notice a frozen node. Renewals notice it sooner, and select another node.
      const timer = setInterval(() => { if (http.nodes.current.base !== node.base) abort() }, nodeCheckMs).unref()
      try {
        const response = await http.send(node, `/changes?${query}`, { headers: { accept: 'application/x-ndjson' }, signal })
        for await (const lines of linesOf(response)) {
          for (const line of lines.toString().trimEnd().split('\n')) {
            const { head } = parseLine(Buffer.from(line))
            // A change without a key can be the deletion of the collection.
            if (head.progress === undefined && (head.key?.startsWith(`${this.name}/`) ?? true)) return head
            backoff.succeeded()
          }
        }
        throw closedConnection()
      } catch (error) {
        if (signal.aborted) return undefined
        const problem = ChangewellError.from(error)
        if (dependsOnNode(problem)) http.nodes.skip(node)
        await backoff.pause(problem.retryAfterMs, { signal })
        return undefined
      } finally {
        clearInterval(timer)
      }
    })
  }
}

function revisionOf ({ headers }: Received): number {
  if (headers['changewell-revision'] === undefined) throw new SyntaxError('The response has no header Changewell-Revision')
  return Number(headers['changewell-revision'])
}

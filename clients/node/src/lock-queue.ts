import type { Backoff } from './backoff.ts'
import { assertName } from './checks.ts'
import { ChangewellError, closedConnection, dependsOnNode } from './error.ts'
import { parseLine } from './feed.ts'
import { linesOf, type Http } from './http.ts'
import { keyPath, keysPath, parseResponse, quickAttemptMs, request } from './request.ts'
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

  /** @param prefix selects a part of the keys */
  async read (signal: AbortSignal | undefined, prefix = `${this.name}/`): Promise<QueueState> {
    const path = `${keysPath(this.tenant, this.collection)}?values=false&prefix=${encodeURIComponent(prefix)}`
    const keys: Contender[] = []
    const options = { attemptMs: quickAttemptMs, signal }
    let revision: number | undefined
    for (let after = ''; ;) {
      const page = await request(this.http, path + after, options, ({ text, headers }) => {
        if (headers['changewell-revision'] === undefined) throw new SyntaxError('The response has no header Changewell-Revision')
        return { ...parseResponse(text, 'keys'), revision: Number(headers['changewell-revision']) }
      })
      revision ??= page.revision as number
      keys.push(...page.keys)
      if (typeof page.next !== 'string') break
      after = `&after=${encodeURIComponent(page.next)}`
    }
    const contenders = keys.filter(({ key, lease }) => lease !== undefined && key === `${this.name}/${lease}`)
    return { contenders: contenders.sort((a, b) => a.revision - b.revision), revision }
  }

  /** Returns the JSON text of a contender, or undefined if it has left the queue. */
  async textOf ({ key, revision }: Contender, signal: AbortSignal | undefined): Promise<string | undefined> {
    try {
      const path = keyPath(this.tenant, this.collection, key)
      const { head, text } = await request(this.http, path, { attemptMs: quickAttemptMs, signal }, (received) => (
        parseLine(Buffer.from(received.text))))
      return head.revision === revision ? text.bytes.toString('utf8', text.start, text.end) : undefined
    } catch (error) {
      if ((error as ChangewellError).code === 'KEY_NOT_FOUND') return undefined
      throw error
    }
  }

  /**
   * Waits until a key may have changed after a revision. Also returns after a failure and when the signal aborts, so
   * the caller must read the queue again. Never rejects, and does not keep the process running.
   *
   * @param key undefined waits for any key of the lock
   * @param backoff delays the return after a failure
   */
  async changed (
    key: string | undefined, since: number, backoff: Backoff, outer: AbortSignal | undefined
  ): Promise<void> {
    const { http, tenant, collection } = this
    const query = Object.entries({ tenant, collection, ...key !== undefined && { key }, since })
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')
    const node = http.nodes.current
    await withLimit(outer, undefined, async (signal, abort) => {
      // A stream needs long to notice a frozen node. Renewals notice it sooner, and select another node.
      const timer = setInterval(() => { if (http.nodes.current.base !== node.base) abort() }, nodeCheckMs).unref()
      try {
        const response = await http.send(node, `/changes?${query}`, { headers: { accept: 'application/x-ndjson' }, signal })
        for await (const lines of linesOf(response)) {
          for (const line of lines.toString().trimEnd().split('\n')) {
            const { head } = parseLine(Buffer.from(line))
            // A change without a key can be the deletion of the collection.
            if (head.progress === undefined && (head.key?.startsWith(`${this.name}/`) ?? true)) return
            backoff.succeeded()
          }
        }
        throw closedConnection()
      } catch (error) {
        if (signal.aborted) return
        const problem = ChangewellError.from(error)
        if (dependsOnNode(problem)) http.nodes.skip(node)
        await backoff.pause(problem.retryAfterMs, { signal })
      } finally {
        clearInterval(timer)
      }
    })
  }
}

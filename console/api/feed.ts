import { ApiError, call } from './call.ts'
import type { Change } from './change.ts'
import { parseExact } from './exact.ts'
import { linesOf } from './lines.ts'

export interface FeedOptions {
  /** Query parameters of `GET /changes` that select changes */
  filter: Record<string, string>
  /** The last received revision. `follow` updates it, so another call continues without gaps. */
  position: { revision: number }
  signal: AbortSignal
  onChanges: (changes: Change[]) => void
  /** `reason` is the error response that prevents the connection. */
  onConnected: (isConnected: boolean, reason?: ApiError) => void
}

const retryMs = 1000

/**
 * Follows the change feed until `signal` is aborted. Reconnects after a failure and continues at the last revision.
 *
 * @throws ApiError if the feed cannot continue, for example because its tenant was deleted
 */
export async function follow ({ filter, position, signal, onChanges, onConnected }: FeedOptions): Promise<void> {
  while (!signal.aborted) {
    let reason: ApiError | undefined
    try {
      await readStream()
    } catch (error) {
      if (signal.aborted) return
      if (error instanceof ApiError) {
        if (isFinal(error)) throw error
        // A tenant was renamed, and this changes what the caller can read. The feed continues after the rename.
        if (error.code === 'RIGHTS_CHANGED') position.revision = Math.max(position.revision, Number(error.facts.revision ?? 0))
        // The next request renews an expired token.
        else if (error.code !== 'CREDENTIAL_EXPIRED') reason = error
      }
    }
    if (signal.aborted) return
    onConnected(false, reason)
    await new Promise((resolve) => setTimeout(resolve, retryMs))
  }

  async function readStream (): Promise<void> {
    const connection = new AbortController()
    const query = new URLSearchParams({ ...filter, since: String(position.revision) })
    const response = await call(`changes?${query}`, {
      headers: { accept: 'application/x-ndjson' }, signal: AbortSignal.any([signal, connection.signal]),
    })
    onConnected(true)
    // The node sends a message at this interval. Without messages, the connection is dead.
    const silenceMs = 3000 * Number(response.headers.get('changewell-heartbeat-seconds') ?? 15)
    let timer = setTimeout(() => connection.abort(), silenceMs)
    try {
      for await (const lines of linesOf(response)) {
        clearTimeout(timer)
        timer = setTimeout(() => connection.abort(), silenceMs)
        receive(lines)
      }
    } finally {
      clearTimeout(timer)
    }
  }

  function receive (lines: string[]): void {
    const changes: Change[] = []
    let problem: ApiError | null = null
    for (const line of lines) {
      if (line.startsWith('{"progress":')) {
        position.revision = (JSON.parse(line) as { progress: { lastRevision: number } }).progress.lastRevision
      } else if (line.startsWith('{"problem":')) {
        const facts = (JSON.parse(line) as { problem: Record<string, unknown> }).problem
        problem = new ApiError(Number(facts.status), facts)
      } else {
        const change = parseExact<Change>(line)
        position.revision = change.revision
        changes.push(change)
      }
    }
    if (changes.length > 0) onChanges(changes)
    if (problem !== null) throw problem
  }
}

/** Returns false if a later request can succeed. */
function isFinal ({ status, code }: ApiError): boolean {
  return status >= 400 && status < 500 && status !== 429 && !['REVISION_AHEAD', 'RIGHTS_CHANGED', 'CREDENTIAL_EXPIRED'].includes(code)
}

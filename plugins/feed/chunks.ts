import type { Problem } from '../../model/problem.ts'
import type { Change } from '../../storage/rows/change.ts'
import type { View } from '../auth/visibility/feed-view.ts'
import type { Source } from './source.ts'
import { encodeProgress, type Framing, type Tail } from './tail.ts'

/** Approximate size of the chunks that a stream sends. */
export const chunkBytes = 64 * 1024

/** Memory for the shared chunks of one round. */
const sharedBytesMax = 4 * 1024 * 1024

/** The data of one write to a stream. */
export interface Chunk {
  changes: Change[]
  /** Null if no change up to `lastRevision` matches the filter. */
  bytes: Buffer | null
  lastRevision: number
  /** True if the chunk ends with a progress message in which `atEnd` is true. */
  isEndReported: boolean
  /** The error that ends the stream after this chunk, or null. */
  problem: Problem | null
}

export interface Reader {
  source: Source
  /** The caller's read permissions; null if they never hide a change. */
  view: Pick<View, 'revokedProblem' | 'isAccessChange' | 'accessChangeProblem' | 'mustReopen'> | null
  framing: Framing
  tail: Tail
}

/** The chunks of one round of delivery. Streams with the same position, selection and format need the same bytes. */
export class ChunkCache {
  /** By the revision after which a chunk starts, and then by its format and selection. */
  readonly #chunks = new Map<number, Record<Framing, Map<string, Chunk>>>()
  readonly #tail: Tail
  readonly #lastRevision: number
  readonly #restarts: number
  #bytes = 0
  #isClosed = false

  constructor (tail: Tail) {
    this.#tail = tail
    this.#lastRevision = tail.lastRevision
    this.#restarts = tail.restarts
  }

  /** True if the chunks no longer end at the newest revision. */
  get isOutdated (): boolean {
    return this.#tail.lastRevision !== this.#lastRevision || this.#tail.restarts !== this.#restarts
  }

  /** Returns null if the stream must build its own chunk. Permissions are checked for each stream. */
  get (since: number, { source: { selection }, framing, view }: Reader): Chunk | null {
    const chunk = selection === null ? undefined : this.#chunks.get(since)?.[framing].get(selection)
    if (chunk === undefined) return null
    return view?.isAccessChange != null && chunk.changes.some(view.isAccessChange) ? null : chunk
  }

  add (since: number, { source: { selection }, framing }: Reader, chunk: Chunk): void {
    if (this.#isClosed || selection === null || chunk.problem !== null || chunk.lastRevision <= since) return
    if (this.#bytes > sharedBytesMax) {
      this.#chunks.clear()
      this.#bytes = 0
    }
    if (!this.#chunks.has(since)) this.#chunks.set(since, { sse: new Map(), ndjson: new Map() })
    const chunks = this.#chunks.get(since)![framing]
    if (chunks.has(selection)) return
    chunks.set(selection, chunk)
    this.#bytes += chunk.bytes?.length ?? 0
  }

  /** Frees the chunks. A read that waits for its turn can keep this object long after the round. */
  close (): void {
    this.#isClosed = true
    this.#chunks.clear()
  }
}

/** Returns the next chunk after the revision `since`, which the tail must cover. */
export function buildChunk (since: number, { tail, source, framing, view }: Reader): Chunk {
  const changes: Change[] = []
  const parts: Buffer[] = []
  let problem: Problem | null = null
  let bytes = 0
  let revision = since
  while (revision < tail.lastRevision && bytes < chunkBytes) {
    const frame = tail.frame(++revision)
    if (!source.matches(frame.change)) continue
    if (view?.isAccessChange?.(frame.change) === true) {
      problem = view.accessChangeProblem(revision--)
      break
    }
    const part = frame.encode(framing)
    // All streams share the bytes of a large change. A copy for each slow client could take gigabytes.
    if (part.length > chunkBytes) {
      if (parts.length === 0) {
        return { changes: [frame.change], bytes: part, lastRevision: revision, isEndReported: false, problem }
      }
      revision--
      break
    }
    changes.push(frame.change)
    parts.push(part)
    bytes += part.length
  }
  const isEndReported = parts.length > 0 && revision === tail.lastRevision
  if (isEndReported) parts.push(encodeProgress(framing, revision, true))
  const joined = parts.length === 0 ? null : Buffer.concat(parts)
  return { changes, bytes: joined, lastRevision: revision, isEndReported, problem }
}

import { Slabs } from '../../lib/own-memory.ts'
import { escapeLineSeparators } from '../../model/json/raw-json.ts'
import { isCatalogChange } from '../../model/types.ts'
import { StoredChange, type Change } from '../../storage/rows/change.ts'

/** Format of a stream: server-sent events, or one JSON object per line. */
export type Framing = 'sse' | 'ndjson'

const encodedForms = new Slabs()

/** A change with its encoded forms, which all streams share. */
export class Frame {
  readonly change: StoredChange
  #sse: Buffer | null = null
  #line: Buffer | null = null

  constructor (change: StoredChange) {
    this.change = change
  }

  encode (framing: Framing): Buffer {
    if (framing === 'sse') return (this.#sse ??= encodedForms.copy(encodeChanges([this.change], framing)))
    return (this.#line ??= encodedForms.copy(encodeChanges([this.change], framing)))
  }
}

const newline = Buffer.from('\n')
const eventEnd = Buffer.from('\n\n')

/**
 * Encodes changes as server-sent events (HTML Living Standard, 9.2.5) or as lines. The JSON of a change contains no
 * line breaks.
 */
export function encodeChanges (changes: readonly Change[], framing: Framing): Buffer {
  const parts: Buffer[] = []
  for (const { revision, text } of changes) {
    if (framing === 'sse') parts.push(Buffer.from(`id: ${revision}\ndata: `), text, eventEnd)
    else parts.push(text, newline)
  }
  return escapeLineSeparators(Buffer.concat(parts))
}

/** The parts of a progress message for readers that can move. */
export interface Advice {
  /** Asks the reader to continue on another node. */
  move: string | undefined
  /** `host:port` of each member. */
  members: readonly string[] | undefined
}

/**
 * Encodes the position of a stream. A reader has received all changes up to `lastRevision` and can resume there. If
 * `atEnd` is true, no later changes existed, so the reader has received the last atomic write completely.
 */
export function encodeProgress (framing: Framing, lastRevision: number, atEnd: boolean, advice?: Advice): Buffer {
  const progress = advice === undefined
    ? `{"lastRevision":${lastRevision},"atEnd":${atEnd}}`
    : JSON.stringify({ lastRevision, atEnd, ...advice })
  const text = framing === 'sse' ? `id: ${lastRevision}\nevent: progress\ndata: ${progress}\n\n` : `{"progress":${progress}}\n`
  if (text !== lastProgress.text) lastProgress = { text, bytes: Buffer.from(text) }
  return lastProgress.bytes
}

/** Thousands of streams send the same heartbeat, and then also share its frame. */
let lastProgress = { text: '', bytes: Buffer.alloc(0) }

/** Approximate memory for the objects of one frame. */
const frameOverheadBytes = 800

const nearChangesMax = 256
const nearBytesMax = 32 * 1024

const noSlab = Buffer.alloc(0)

/** The newest changes in memory, without gaps, up to `bytesMax`. */
export class Tail {
  /** The row of each change. Objects for all changes would make garbage collections slow. */
  readonly #slabs: Buffer[] = []
  readonly #starts: number[] = []
  readonly #ends: number[] = []
  /** Frames are created when a reader needs them. */
  readonly #frames: Array<Frame | null> = []
  /** Array index of the oldest change. Changes before this index are unused, and are removed in batches. */
  #start = 0
  #bytes = 0
  readonly #bytesMax: number
  /** Revision of the newest change, even if the tail is empty. */
  lastRevision: number
  /** No later write has changed a tenant or a collection. */
  catalogRevision: number
  /** Number of calls of `restart`. */
  restarts = 0

  constructor (lastRevision: number, bytesMax: number) {
    this.lastRevision = this.catalogRevision = lastRevision
    this.#bytesMax = bytesMax
  }

  get firstRevision (): number {
    return this.lastRevision - (this.#frames.length - this.#start) + 1
  }

  get bytes (): number {
    return this.#bytes
  }

  push (changes: StoredChange[]): void {
    for (const change of changes) {
      if (change.revision !== this.lastRevision + 1) {
        throw new Error(`change ${change.revision} does not follow ${this.lastRevision}`)
      }
      this.lastRevision = change.revision
      if (isCatalogChange(change.scope.type)) this.catalogRevision = changes.at(-1)!.revision
      this.#slabs.push(change.slab)
      this.#starts.push(change.start)
      this.#ends.push(change.end)
      this.#bytes += this.#sizeAt(this.#frames.push(null) - 1)
    }
    while (this.#bytes > this.#bytesMax && this.#start < this.#frames.length) {
      this.#bytes -= this.#sizeAt(this.#start)
      this.#frames[this.#start] = null
      this.#slabs[this.#start++] = noSlab
    }
    if (this.#start > 1024 && this.#start > this.#frames.length / 2) this.#remove(this.#start)
  }

  /** Drops all changes. The next change must follow `lastRevision`. */
  restart (lastRevision: number): void {
    this.#remove(this.#frames.length)
    this.#bytes = 0
    this.lastRevision = this.catalogRevision = lastRevision
    this.restarts++
  }

  /** Returns true if all changes after the revision are in memory. */
  covers (since: number): boolean {
    return since + 1 >= this.firstRevision
  }

  /** Returns true if the changes after the revision are in memory, and are few and small. */
  isNearEnd (since: number): boolean {
    const count = this.lastRevision - since
    if (count > nearChangesMax || !this.covers(since)) return false
    let bytes = 0
    for (let at = this.#ends.length - count; at < this.#ends.length; at++) bytes += this.#ends[at]! - this.#starts[at]!
    return bytes <= nearBytesMax
  }

  /** @throws RangeError if the revision is not in memory */
  frame (revision: number): Frame {
    const at = this.#start + revision - this.firstRevision
    if (at < this.#start || at >= this.#frames.length) throw new RangeError(`change ${revision} is not in memory`)
    this.#frames[at] ??= new Frame(new StoredChange(revision, this.#slabs[at]!, this.#starts[at]!, this.#ends[at]!))
    return this.#frames[at]
  }

  /** A change takes up to three times its size: the row and two encoded forms. */
  #sizeAt (at: number): number {
    return (this.#ends[at]! - this.#starts[at]!) * 3 + frameOverheadBytes
  }

  #remove (count: number): void {
    for (const list of [this.#slabs, this.#starts, this.#ends, this.#frames]) list.splice(0, count)
    this.#start = 0
  }
}

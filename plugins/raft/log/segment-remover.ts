import { unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import { nullIfMissing, syncDirectory } from '../../../lib/disk/directory.ts'
import type { Segment } from './segment.ts'
import type { LogEvent } from './types.ts'

/**
 * Deletes the files of old segments, oldest first. Each deletion is durable before the next one starts, so a crash
 * never leaves a gap. If a file cannot be deleted, the next call tries again. Until then, the file only uses disk
 * space.
 */
export class SegmentRemover {
  readonly #onEvent: (event: LogEvent) => void
  readonly #queue: Segment[] = []
  #done: Promise<void> = Promise.resolve()

  constructor (onEvent: (event: LogEvent) => void) {
    this.#onEvent = onEvent
  }

  /** Tries once to delete these segments and all segments in the queue. Never rejects. */
  remove (segments: Segment[]): Promise<void> {
    this.#queue.push(...segments)
    this.#done = this.#done.then(() => this.#removeQueued())
    return this.#done
  }

  /** Waits for active deletions and closes the files that could not be deleted. */
  async close (): Promise<void> {
    await this.#done
    for (const segment of this.#queue) segment.close()
  }

  async #removeQueued (): Promise<void> {
    for (let segment = this.#queue[0]; segment !== undefined; segment = this.#queue[0]) {
      const { file } = segment
      try {
        await unlink(file).catch(nullIfMissing)
        await syncDirectory(dirname(file))
      } catch (error) {
        this.#onEvent({ type: 'segment-remove-failed', file, error: error as Error })
        return
      }
      this.#queue.shift()
      segment.close()
      this.#onEvent({ type: 'segment-removed', file })
    }
  }
}

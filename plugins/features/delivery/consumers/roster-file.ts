import { createReadStream, createWriteStream } from 'node:fs'
import { rename, rm, stat, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { readLines } from '../../../../lib/line-splitter.ts'
import type { Deltas, Rosters, Versions } from './rosters.ts'

/** The time of a node that was heard this shortly before a save advances with the time of the file. */
const respondingMs = 5000

/** The time of the file is renewed at this interval. */
const touchMs = 2000

const pauseMsMax = 15_000

interface Line extends Deltas {
  clusterId: string | null
}

/**
 * Keeps the rosters through a restart. Each line is a page of deltas. The file is not synced, because its loss only
 * makes the list of consumers incomplete for a short time.
 */
export class RosterFile {
  readonly #path: string
  readonly #rosters: Rosters
  readonly #now: () => number
  #saved = { state: '', at: 0 }

  constructor (dataDir: string, rosters: Rosters, now: () => number) {
    this.#path = join(dataDir, 'roster.jsonl')
    this.#rosters = rosters
    this.#now = now
  }

  /** Returns false if the file is missing, damaged or from another cluster. */
  async load (clusterId: string | null): Promise<boolean> {
    try {
      const { mtimeMs } = await stat(this.#path)
      const lines: Line[] = []
      for await (const text of readLines(createReadStream(this.#path))) lines.push(JSON.parse(text) as Line)
      if (lines.at(-1)!.hasMore || lines.some((line) => line.clusterId !== clusterId)) return false
      const endedAt = Math.min(this.#now() - 1, Math.max(mtimeMs, lines.at(-1)!.now))
      for (const { deltas, now } of lines) {
        // The clock of the system may have been set back.
        const offsetMs = Math.min(0, endedAt - now)
        for (const each of deltas) if (each.heardAt > now - respondingMs) each.heardAt = endedAt - offsetMs
        this.#rosters.merge(deltas, offsetMs)
      }
      return true
    } catch {
      return false
    }
  }

  /** Writes the file if the rosters have changed. A larger file is written less often, unless `isLast`. */
  async save (clusterId: string | null, isLast = false): Promise<void> {
    const now = this.#now()
    const responding = this.#rosters.all.filter(({ heardAt }) => heardAt > now - respondingMs)
    const state = `${clusterId} ${this.#rosters.version} ${responding.length}`
    const isChanged = state !== this.#saved.state
    const pauseMs = isChanged ? Math.min(pauseMsMax, this.#rosters.processes.size / 2) : touchMs
    if (!isLast && now < this.#saved.at + pauseMs) return
    this.#saved = { state, at: now }
    try {
      if (!isChanged) return await utimes(this.#path, now / 1000, now / 1000)
      await pipeline(this.#lines(clusterId), createWriteStream(`${this.#path}.new`, { mode: 0o600 }))
      await rename(`${this.#path}.new`, this.#path)
    } catch (error) {
      this.#saved = { state: '', at: now + touchMs }
      // After a restart, an outdated file would look complete.
      await rm(this.#path, { force: true })
      throw error
    }
  }

  async * #lines (clusterId: string | null): AsyncGenerator<string> {
    const written: Versions = {}
    for (let hasMore = true; hasMore;) {
      const page = this.#rosters.deltas(written)
      for (const { id, version } of page.deltas) written[id] = version
      hasMore = page.hasMore
      yield `${JSON.stringify({ clusterId, ...page })}\n`
    }
  }
}

import { parseEnvelope } from '../../../../model/json/envelope.ts'
import { callOf, openStreamCall, RejectedError } from '../../../api/call.ts'
import { follow, type Position, type Step } from '../../../api/follow.ts'
import { inheriting } from '../../../api/inheritance.ts'
import { patientReader } from '../../../api/patient-reader.ts'
import { findSubtree } from '../../../api/subtree.ts'
import type { SavedPosition } from '../../../files/position-file.ts'
import { BriefMode, type BriefMemory } from './brief-mode.ts'
import { eventNotice } from './event-notice.ts'
import { EventReader, type ProposalEvent, type SeenProposal } from './event-reader.ts'
import { changesMax, missedNotice, type Notice } from './notice.ts'
import type { Watched } from './watched.ts'
import { writeNotice, type FeedChange, type FeedWrite } from './write-notice.ts'

/** The position is after the notice, and never inside a write. */
export interface NoticeStep extends SavedPosition {
  notice: Notice | null
}

/** Events are in no feed, so they are read at this interval, and before each write. */
const eventsMs = 1000

/** Like `follow`, but returns one notice for each write, each event of a proposal, and each gap. */
export async function * followNotices (
  urls: string, name: string, saved: SavedPosition | null, inherits: boolean | undefined, isBrief = false
): AsyncGenerator<NoticeStep> {
  const watched = await findWatched(urls, name, inherits)
  const notices = new Notices(watched, saved, isBrief)
  const gaps: string[] = []
  const done = new AbortController()
  const feed = follow(urls, name, saved, { inherits, onGap: (reason) => gaps.push(reason), signal: done.signal })
  try {
    for await (const step of withPauses(feed)) {
      if (step === null) yield * notices.readEvents()
      else yield * notices.add(step, gaps.splice(0))
      yield * notices.poll()
    }
  } catch (error) {
    // The feed of a deleted tenant can end inside the write that deletes it.
    if (error instanceof RejectedError && error.problem.status === 404) yield * notices.endWrite()
    throw error
  } finally {
    done.abort()
  }
}

async function findWatched (urls: string, name: string, inherits: boolean | undefined): Promise<Watched> {
  const send = await openStreamCall(urls)
  const place = await findSubtree(callOf(send), name, { collections: callOf(inheriting(send, inherits === false)) })
  return { ...place, inherits: inherits ?? place.collection !== undefined, read: patientReader(urls) }
}

/** After the first step, adds a null whenever the feed has had no change for `eventsMs`. */
async function * withPauses (feed: AsyncGenerator<Step>): AsyncGenerator<Step | null> {
  let next = feed.next()
  await next
  let dueAt = performance.now() + eventsMs
  for (;;) {
    let timer: NodeJS.Timeout | undefined
    const pause = new Promise<null>((resolve) => {
      timer = setTimeout(resolve, Math.max(0, dueAt - performance.now()), null)
    })
    const result = await Promise.race([next, pause]).finally(() => clearTimeout(timer))
    if (result?.done) return
    yield result?.value ?? null
    if (result === null || result.value.change !== null) dueAt = performance.now() + eventsMs
    if (result !== null) next = feed.next()
  }
}

/** Groups the changes of a feed by write, and puts the events between them. */
class Notices {
  readonly #watched: Watched
  readonly #events: EventReader
  readonly #brief: BriefMode | null
  #position: Position | null
  #write: FeedWrite | null = null

  constructor (watched: Watched, saved: SavedPosition | null, isBrief: boolean) {
    this.#watched = watched
    this.#events = new EventReader(watched, saved?.sequence)
    this.#brief = isBrief ? new BriefMode(watched, this.#events, saved?.brief as BriefMemory | undefined) : null
    this.#position = saved
  }

  /** @param gaps the reasons why changes before this step are missing */
  async * add ({ change: text, ...position }: Step, gaps: string[]): AsyncGenerator<NoticeStep> {
    const { clusterId, revision } = position
    this.#position ??= { clusterId, revision: text === null ? revision : revision - 1 }
    if (this.#events.sequence === undefined) yield * this.readEvents()
    if (gaps.length > 0 || revision > (this.#write?.revision ?? Infinity)) yield * this.endWrite()
    for (const reason of gaps) yield this.#step(missedNotice(reason))
    if (text !== null) this.#collect(parseEnvelope(text, Infinity) as FeedChange)
    if (this.#write === null) {
      this.#position = position
      yield this.#step(null)
    } else if (revision === this.#write.revision) {
      yield * this.endWrite(position)
    }
  }

  async * readEvents (revision = this.#write?.revision): AsyncGenerator<NoticeStep> {
    const describe = async (event: ProposalEvent, proposal: SeenProposal): Promise<Notice | null> => (
      this.#brief === null ? eventNotice(event, proposal.changes) : await this.#brief.ofEvent(event, proposal))
    for await (const notice of this.#events.read(describe, revision)) yield this.#step(notice)
  }

  async * poll (): AsyncGenerator<NoticeStep> {
    if (this.#brief === null || this.#write !== null) return
    for await (const notice of this.#brief.poll()) yield this.#step(notice)
  }

  async * endWrite (position?: Position): AsyncGenerator<NoticeStep> {
    const write = this.#write
    if (write === null) return
    this.#write = null
    yield * this.readEvents(write.revision)
    const full = await writeNotice(this.#watched, write)
    const notice = this.#brief === null ? full : await this.#brief.ofWrite(full)
    this.#position = position ?? { clusterId: this.#position!.clusterId, revision: write.revision }
    yield this.#step(notice)
  }

  #collect (change: FeedChange): void {
    const { revision, writeEnd = revision, tenant } = change
    const write = this.#write ??= { revision: writeEnd, changes: [], changeCount: 0, tenant }
    if (write.changes.length < changesMax) write.changes.push(change)
    write.changeCount++
    while (write.tenant.includes('/') && !`${tenant}/`.startsWith(`${write.tenant}/`)) {
      write.tenant = write.tenant.slice(0, write.tenant.lastIndexOf('/'))
    }
  }

  #step (notice: Notice | null): NoticeStep {
    return { ...this.#position!, sequence: this.#events.sequence, brief: this.#brief?.memory, notice }
  }
}

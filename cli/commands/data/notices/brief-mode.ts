import { effectiveLines } from './effective-lines.ts'
import type { EventReader, ProposalEvent, SeenProposal } from './event-reader.ts'
import { FailureWatch, type KnownFailure } from './failure-watch.ts'
import { FreezeWatch, type KnownFreeze } from './freeze-watch.ts'
import { HiddenRolloutWatch, type KnownRollouts } from './hidden-rollout-watch.ts'
import { LeftOutWatch, type KnownLeftOut } from './left-out-watch.ts'
import type { Notice } from './notice.ts'
import { RolloutWatch, type PendingEvent } from './rollout-watch.ts'
import type { Watched } from './watched.ts'

/** The part of a position with which a restart neither repeats nor loses a message about a state. */
export interface BriefMemory {
  events: PendingEvent[]
  freezes: KnownFreeze[]
  failures: KnownFailure[]
  hidden: KnownRollouts
  leftOut: KnownLeftOut | null
}

const pollMs = 3000

/** Selects the notices of `watch --brief`, and adds those about states that have no event. */
export class BriefMode {
  readonly #watched: Watched
  readonly #rollouts: RolloutWatch
  readonly #freezes: FreezeWatch
  readonly #failures: FailureWatch
  readonly #hidden: HiddenRolloutWatch
  readonly #leftOut: LeftOutWatch
  #polledAt = -Infinity

  constructor (watched: Watched, events: EventReader, memory: Partial<BriefMemory> = {}) {
    this.#watched = watched
    this.#rollouts = new RolloutWatch((id) => events.readProposal(id), memory.events)
    this.#freezes = new FreezeWatch(watched, memory.freezes)
    this.#failures = new FailureWatch(watched, (write) => this.#rollouts.answersFor(write), memory.failures)
    this.#hidden = new HiddenRolloutWatch(watched, memory.hidden)
    this.#leftOut = new LeftOutWatch(watched, memory.leftOut)
  }

  /** Includes the last returned notice. */
  get memory (): BriefMemory {
    return {
      events: this.#rollouts.pending,
      freezes: this.#freezes.known,
      failures: this.#failures.known,
      hidden: this.#hidden.known,
      leftOut: this.#leftOut.known,
    }
  }

  async ofEvent (event: ProposalEvent, proposal: SeenProposal): Promise<Notice | null> {
    this.#leftOut.pollSoon()
    const notice = this.#rollouts.add(event, proposal)
    // The effective values do not show other changes, such as those of schemas.
    const listsKeys = notice?.isBrief === false && proposal.changes.every(({ key }) => key !== undefined)
    return listsKeys ? { ...notice, changeLines: await effectiveLines(this.#watched, proposal.id) } : notice
  }

  async ofWrite (notice: Notice): Promise<Notice | null> {
    this.#leftOut.pollSoon()
    return await this.#rollouts.covers(notice.fields) ? null : notice
  }

  async * poll (): AsyncGenerator<Notice> {
    if (performance.now() - this.#polledAt < pollMs) return
    yield * this.#rollouts.poll(Date.now())
    yield * this.#freezes.poll()
    for await (const notice of this.#hidden.poll(Date.now(), this.#freezes.known.length > 0)) {
      this.#leftOut.pollSoon()
      yield notice
    }
    yield * this.#leftOut.poll(Date.now())
    yield * this.#failures.poll(performance.now())
    this.#polledAt = performance.now()
  }
}

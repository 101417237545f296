import type { Review } from '../../../../model/access.ts'
import { stagesText } from '../../../../model/stage-notation.ts'
import { authorText, bypassText } from '../../../../presentation/author-text.ts'
import { resultWarnings } from '../../../../presentation/program-results.ts'
import { alarmOf, expectHint, trafficSentences } from '../../../../presentation/requests.ts'
import { undoHint } from '../../../writes/listed-changes.ts'
import { eventNotice } from './event-notice.ts'
import type { ProposalEvent, SeenProposal } from './event-reader.ts'
import type { Notice } from './notice.ts'

/** A pause that may end by itself, or a last write that has no verdict yet. */
export interface PendingEvent {
  id: number
  sequence: number
}

/** A shorter pause is part of a normal rollout, for example while a node restarts. */
export const pauseMs = 2 * 60_000

const alwaysTold = ['proposed', 'outdated', 'rejected', 'withdrawn', 'expired']

/** Reduces a rollout to its start, its end and its trouble. */
export class RolloutWatch {
  pending: PendingEvent[]
  readonly #read: (id: number) => Promise<SeenProposal | null>

  /** @param read returns null if the proposal is hidden or does not concern the reader */
  constructor (read: (id: number) => Promise<SeenProposal | null>, pending: PendingEvent[] = []) {
    this.#read = read
    this.pending = pending
  }

  add (event: ProposalEvent, proposal: SeenProposal): Notice | null {
    const { type, sequence, pauseCause, identity } = event
    const notice = eventNotice(event, proposal.changes)
    if (type === 'started' || (type === 'approved' && proposal.stages !== undefined)) return startNotice(event, proposal)
    if (type === 'unconfirmed') {
      const untried = proposal.results ? resultWarnings(proposal.results) : []
      const lines = [...notice.lines, ...untried, ...trafficLines(proposal), undoHint(proposal.revision!)]
      return { ...notice, lines }
    }
    if (type === 'undone') return isUndoneByCluster(proposal) ? withAlarm(notice, proposal) : null
    if (type === 'aborted') return withAlarm(notice, proposal)
    if (type === 'paused' && pauseCause === 'frozen') return null
    const needsPerson = type === 'paused' && (pauseCause === 'manual' || pauseCause === 'restored' || identity !== undefined)
    if (needsPerson || alwaysTold.includes(type)) return notice
    if (type === 'paused' || type === 'finished') this.pending = [...this.pending, { id: proposal.id, sequence }]
    return null
  }

  /** @param now milliseconds since 1970 */
  async * poll (now: number): AsyncGenerator<Notice> {
    for (const entry of this.pending) {
      const proposal = await this.#read(entry.id)
      const found = proposal?.events.find(({ sequence }) => sequence === entry.sequence)
      const event = found && { ...found, proposal: proposal! }
      const notice = event && (event.type === 'paused' ? pauseNotice(event, proposal!, now) : endNotice(event, proposal!))
      if (notice === 'later') continue
      this.pending = this.pending.filter((other) => other !== entry)
      if (notice) yield notice
    }
  }

  /** Returns true if the messages of a rollout stand for this write. */
  async covers (write: Review): Promise<boolean> {
    return await this.#rolloutOf(write) !== null
  }

  /** Returns true if a rollout reports the failures after this write, or has done so. */
  async answersFor (write: Review): Promise<boolean> {
    const rollout = await this.#rolloutOf(write)
    return rollout !== null && (rollout.revision === undefined || rollout.isWatched === true || rollout.verdict?.result === 'bad')
  }

  async #rolloutOf ({ rollout, undoneProposal, emergency }: Review): Promise<SeenProposal | null> {
    const id = undoneProposal ?? rollout
    const proposal = id === undefined || emergency !== undefined ? null : await this.#read(id)
    return proposal !== null && (undoneProposal === undefined || isUndoneByCluster(proposal)) ? proposal : null
  }
}

/** The undo of a person is an ordinary write. */
function isUndoneByCluster ({ events }: SeenProposal): boolean {
  return events.some(({ type, identity, reason }) => type === 'undone' && identity === undefined && reason !== undefined)
}

/** The reason of the event already has the program and its figures. */
function withAlarm (notice: Notice, proposal: SeenProposal): Notice {
  const alarm = alarmOf(proposal)
  if (alarm === undefined) return notice
  const hint = expectHint(alarm, proposal.commit !== undefined)
  const lines = hint === undefined ? notice.lines : [...notice.lines, hint]
  return { ...notice, lines, fields: { ...notice.fields, requests: proposal.requests } }
}

/** A message has few lines, so the sentences share one. */
function trafficLines ({ requests }: SeenProposal): string[] {
  const sentences = trafficSentences(requests)
  return sentences.length === 0 ? [] : [sentences.join(' ')]
}

function startNotice (event: ProposalEvent, proposal: SeenProposal): Notice {
  const { id, author, stages } = proposal
  const { identity, root, ...rest } = event
  const notice = eventNotice({ ...rest, ...partyOf(proposal), type: 'started' }, proposal.changes)
  const approval = event.type === 'approved' ? ` (proposal ${id} approved by ${authorText(identity, event)})` : ''
  const [head, ...others] = notice.lines
  const fields = { ...notice.fields, identity: identity ?? author, stages: stagesText(stages!) }
  return { ...notice, lines: [`${head}${approval}`, ...others, `Stages: ${fields.stages}`], fields }
}

function partyOf ({ author, root }: SeenProposal): Pick<ProposalEvent, 'identity' | 'root'> {
  return { ...author !== undefined && { identity: author }, ...root !== undefined && { root } }
}

function pauseNotice (event: ProposalEvent, { state, events, changes }: SeenProposal, now: number): Notice | 'later' | null {
  if (state !== 'paused' || events.findLast(({ type }) => type === 'paused')!.sequence !== event.sequence) return null
  return now - Date.parse(event.timestamp) < pauseMs ? 'later' : eventNotice(event, changes)
}

/** Returns null if another event or an undo has ended the rollout. */
function endNotice (event: ProposalEvent, proposal: SeenProposal): Notice | 'later' | null {
  const { state, events, isWatched, verdict, revision, stages, changes, results, requests } = proposal
  if (isWatched === true) return 'later'
  const isUndone = state === 'undone' && (verdict === undefined || isUndoneByCluster(proposal))
  if (isUndone || events.some(({ type }) => type === 'unconfirmed')) return null
  const notice = eventNotice(event, changes)
  const skipped = stages!.filter((stage) => stage.state === 'skipped').map(({ ring }) => ring)
  const bypass = event.identity === undefined ? undefined : bypassText({ skippedBy: event.identity })
  const lines = [
    ...notice.lines,
    ...bypass !== undefined ? [bypass] : skipped.length > 0 ? [`STAGES SKIPPED: ${skipped.join(', ')}`] : [],
    ...results === undefined ? [] : resultWarnings(results),
    ...trafficLines(proposal),
    ...verdict === undefined ? [] : [`${verdict.result === 'good' ? 'Result' : 'Not confirmed'}: ${verdict.summary}`],
    ...state === 'applied' ? [undoHint(revision!)] : [],
  ]
  const fields = { ...notice.fields, revision, skippedBy: event.identity, result: verdict?.result, results, requests }
  return { ...notice, lines, fields }
}

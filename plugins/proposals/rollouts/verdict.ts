/* Decides from the reports of its consumers whether a stage is healthy. */
import { count } from '../../../lib/amounts.ts'
import { consumerName, consumerProblem, type Consumer } from '../../../model/consumer.ts'
import { isWithin, parentOf } from '../../../model/names.ts'
import type { ProposalRecord } from '../../../model/proposal-record.ts'
import type { Stage } from '../../../model/rollout.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'

/** The write of a stage: the changes after `since`, up to `until`. */
export interface StageWrite {
  since: number
  until: number
}

export interface Verdict {
  /** Describes a consumer that has rejected the values or has failed with them. */
  rejection: string | null
  /** Describes a consumer that has stopped reporting. Only a complete list can prove this. */
  silence: string | null
  /** Describes a running consumer that does not have the values, or that rejects another write. */
  delay: string | null
  running: Consumer[]
}

export function stageWriteOf ({ events }: ProposalRecord, { ring }: Stage): StageWrite {
  const { previous, revision } = events.find((event) => event.type === 'stage-started' && event.ring === ring)!
  return { since: previous!, until: revision }
}

/** Returns the query for the consumers of some rings and their descendants. */
export function consumersOfRings (catalog: Catalog, rings: Stage['rings']): { tenant: number, includes: (id: number) => boolean } {
  const ids = new Set(rings.map(({ id }) => id))
  const [first = [], ...others] = rings.map(({ id }) => catalog.tenantById(id)?.path ?? [id])
  return {
    tenant: first.findLast((id) => others.every((path) => path.includes(id))) ?? 0,
    includes: (id) => catalog.tenantById(id)?.path.some((each) => ids.has(each)) === true,
  }
}

/**
 * @param consumers those that the write of the stage concerns
 * @param time the time of the list, in milliseconds since 1970
 */
export function judge (
  consumers: Consumer[], { rings, silentBefore = 0 }: Stage, { since, until }: StageWrite, time: number
): Verdict {
  const running = consumers.filter(isRunning)
  // The lag alone can be an assumption, if the history of a long stage was trimmed or is too long to read.
  const lacksValues = ({ lag, revision }: Consumer): boolean => lag > 0 && revision < until
  const rejecting = consumers.filter((consumer) => {
    if ((consumer.rejected?.revision ?? 0) <= since) return false
    // A consumer can get the values together with another write, so that the cause is unknown.
    return consumer.causedByWrite === true || consumer.state === 'failed' || lacksValues(consumer)
  })
  // A program that has got a new token has a second report.
  const programs = new Set(running.map(programOf))
  const silent = consumers.filter((consumer) => {
    if (consumer.state !== 'silent' || programs.has(programOf(consumer))) return false
    return consumer.revision >= until || (consumer.revoked !== true && silentSince(consumer, time) > silentBefore)
  })
  const late = running.filter((consumer) => lacksValues(consumer) || consumer.rejected !== undefined)
  const textOf = (found: Consumer[]): string | null => describe(found, rings)
  return { rejection: textOf(rejecting), silence: textOf(silent), delay: textOf(late), running }
}

/** Returns `Stage.silentBefore` for a stage that starts now. The margin covers the clock of another leader. */
export function silentBeforeOf (consumers: Consumer[], time: number): number {
  const silent = consumers.filter(({ state, revoked }) => state === 'silent' && revoked !== true)
  if (silent.length === 0) return 0
  // The start of a silence moves forward if a node forgets a lost stream, so each time before the stage must count.
  return Math.ceil(silent.reduce((newest, consumer) => Math.max(newest, silentSince(consumer, time) + 1000), time))
}

export function isRunning ({ state }: Consumer): boolean {
  return state !== 'silent' && state !== 'failed'
}

function silentSince ({ silentSeconds = 0 }: Consumer, time: number): number {
  return time - silentSeconds * 1000
}

function programOf ({ tenantId, name, instance }: Consumer): string {
  return JSON.stringify([tenantId, name, instance])
}

function describe ([first, ...others]: Consumer[], rings: Stage['rings']): string | null {
  if (first === undefined) return null
  // The readers of a rollout have rights for the names at its start.
  const isRenamed = !rings.some(({ name }) => isWithin(first.tenant, parentOf(name)))
  if (isRenamed) return 'a consumer in a renamed tenant: details are hidden'
  const more = others.length === 0 ? '' : ` and ${count(others.length, 'other consumer')}`
  return `${consumerName(first)}${more}: ${consumerProblem(first)}`
}

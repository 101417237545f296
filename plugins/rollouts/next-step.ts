/* Determines how a rollout continues before, between and after its stages. */
import { gapsOf, type ConsumerList } from '../../model/consumer.ts'
import { isWithin, parentOf } from '../../model/names.ts'
import type { NewEvent, ProposalContent, ProposalRecord } from '../../model/proposal-record.ts'
import { hasStarted, isTrialStage, withoutRings, type PauseCause, type Rollout, type Stage } from '../../model/rollout.ts'
import type { Database } from '../../storage/database/database.ts'
import { asOfNow } from '../../storage/rows/guards.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'
import { scopeOf, type ConsumerQuery } from '../consumers/inquiries.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import { areRelated } from '../writes/related.ts'
import { planOverrides, type Overrides } from '../proposals/stages.ts'
import type { TrialView } from '../trials/trial-view.ts'
import type { Wave } from '../../model/rollout/waves.ts'
import { coverageOf } from './coverage.ts'
import { isUnderWay } from './overlap.ts'

export type Pause = NewEvent & { type: 'paused', pauseCause: PauseCause }

export interface Advance {
  event?: NewEvent
  rollout: Rollout
  /** The operations of a stage with rings. */
  overrides?: Overrides
  wave?: Wave
}

export interface NextStepContext extends Pick<LeaderContext, 'database'> {
  listConsumers: (owner: string, query: ConsumerQuery) => Promise<ConsumerList>
}

export function pauseFor (pauseCause: PauseCause, reason: string): Pause {
  return { type: 'paused', pauseCause, reason }
}

export function incomplete (gaps: string[]): Pause {
  return pauseFor('incomplete-list', `the list of consumers is incomplete. ${gaps.join(' ')}`)
}

/** Returns the next wave of a stage or of the rest, or null if its goal is reached. */
export function waveOf (rollout: Rollout, view: TrialView, stage: Stage | 'rest'): Advance | null {
  const wave = stage === 'rest' ? view.nextWave(stage) : view.nextWave(stage.percent!, (tenant) => view.isOf(stage, rollout.stages, tenant))
  return wave && { rollout: { ...rollout, trial: wave.trial }, wave }
}

/**
 * Returns the start of the next stage that has a consumer, or else the next wave of the rest. Returns null for the last
 * write.
 *
 * @param view null before cluster version 4
 * @throws Problem ROLLOUT_CONFLICT
 */
export async function nextStep (
  context: NextStepContext, record: ProposalRecord, content: ProposalContent, view: TrialView | null
): Promise<Advance | Pause | null> {
  const rollout = record.rollout!
  const obstacle = view && obstacleOf(record, view)
  if (obstacle) return obstacle
  const { stages } = rollout
  for (const [at, stage] of stages.entries()) {
    if (stage.state !== 'pending') continue
    let start = isTrialStage(stage)
      ? startTrial(rollout, stage, view!)
      : await startRings(context, record, content, stage)
    if (start === null && !isTrialStage(stage) && isDemanded(context.database, record, stage)) {
      start = startTrial(rollout, withoutRings(stage), view!)
    }
    if (start === null) continue
    if ('pauseCause' in start) return start
    const { started, reason, ...advance } = start
    const earlier = skipped(stages.slice(0, at))
    const event: NewEvent = { type: 'stage-started', ring: stage.ring, ...reason !== undefined && { reason } }
    return { ...advance, event, rollout: { ...advance.rollout, stages: [...earlier, { ...started, state: 'confirming' }, ...stages.slice(at + 1)] } }
  }
  if (!stages.some((stage) => hasStarted(stage) || isTrialStage(stage) || stage.source === 'protection')) {
    return pauseFor('no-consumers', 'no ring has a consumer that would get the values, so nothing can be tested')
  }
  return view && waveOf({ ...rollout, stages: skipped(stages) }, view, 'rest')
}

/** Returns true if a protection has the ring of a stage, even if the author has named the stage. */
function isDemanded ({ catalog, settings }: Database, { tenants }: ProposalRecord, { source, ring }: Stage): boolean {
  if (source !== undefined) return source === 'protection'
  const demanding = (settings.protections ?? []).filter(({ stages }) => stages.some((stage) => stage.ring === ring))
  return areRelated(demanding.map((protection) => asOfNow(catalog, protection).tenant), tenants)
}

type Start = Advance & { started: Stage, reason?: string | undefined }

function skipped (stages: Stage[]): Stage[] {
  return stages.map((stage) => stage.state === 'pending' ? { ...stage, state: 'skipped' } : stage)
}

/** A program whose processes are unknown for the moment would get no canary. */
function obstacleOf (record: ProposalRecord, view: TrialView): Pause | null {
  if (view.gaps.length > 0) return incomplete(view.gaps)
  const awaited = view.crews.find(({ isAwaited, places }) => isAwaited && places.length === 0)?.sample
  if (awaited !== undefined) return incomplete([`The instances of ${awaited.name} in ${awaited.tenant} are reconnecting.`])
  if (isUnderWay(record)) return null
  const lacking = view.lacking(record.rollout!.retry?.awaits)
  if (lacking !== undefined) {
    return pauseFor('recovering', `the second attempt waits until the instances of ${lacking.slice(lacking.indexOf(' ') + 1)} are back`)
  }
  const untested = untestedTenant(record, view)
  return untested === undefined ? null : pauseFor('no-consumers', `no ring of ${untested} has a consumer, and its instances do not accept trials`)
}

/** Finds a changed tenant that would pass only because the ring of another one has a consumer. */
function untestedTenant ({ tenants, rollout }: ProposalRecord, { crews }: TrialView): string | undefined {
  const rings = rollout!.stages.flatMap((stage) => stage.rings.map(({ name }) => name))
  const running = crews.filter(({ free, untried }) => free.length + untried.length > 0)
  const hasConsumer = (ring: string): boolean => running.some(({ sample }) => isWithin(sample.tenant, ring))
  if (!rings.some(hasConsumer)) return undefined
  const tested = new Set(rings.filter(hasConsumer).map(parentOf))
  const expected = new Set(rings.map(parentOf).filter((tenant) => tenants.includes(tenant) && !tested.has(tenant)))
  return running.find(({ sample, free, untried }) => (
    expected.has(sample.tenant) && free.length === 0 && untried.some(({ cause }) => cause === 'library')))?.sample.tenant
}

function startTrial (rollout: Rollout, stage: Stage, view: TrialView): Start | null {
  const wave = waveOf(rollout, view, stage)
  const advance = wave ?? { rollout }
  const { trial } = advance.rollout
  const hasOwnPlaces = view.crews.some(({ sample, places }) => (
    places.length > 0 && view.isOf(stage, rollout.stages, sample.tenantId)))
  if (trial === undefined || (stage.group !== undefined && wave === null && !hasOwnPlaces)) return null
  return { ...advance, rollout: { ...advance.rollout, trial: { ...trial, moved: [] } }, started: stage }
}

async function startRings (
  { database, listConsumers }: NextStepContext, record: ProposalRecord, content: ProposalContent, stage: Stage
): Promise<Start | Pause | null> {
  const rollout = record.rollout!
  const overrides = await planOverrides(database, content, stage, rollout.lease)
  const list = await listConsumers(ownerOfProposal(record), scopeOf(database.catalog, stage.rings.map(({ id }) => id)))
  const { hasReader, gap } = coverageOf(list.consumers, overrides)
  if (!hasReader) return gapsOf(list).length > 0 ? incomplete(gapsOf(list)) : null
  const read = new Set(list.consumers.flatMap(({ tenant }) => database.catalog.tenantByName(tenant)?.path ?? []))
  const rings = stage.rings.map(({ id, name }) => ({ id, name, ...!read.has(id) && { isIdle: true as const } }))
  return { rollout, overrides, started: { ...stage, rings }, reason: gap }
}

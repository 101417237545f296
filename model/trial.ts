/* A trial gives the values of a rollout to processes that the cluster picks. See docs/internals/proposals.md. */
import type { Alarm } from './requests.ts'

/** The part of a rollout that says which processes have its trial. */
export interface Trial {
  /** The revision of the first step. The state machine replaces 0. */
  revision: number
  /** The timestamp of that step. */
  startedAt: number
  /** Counts the changes of `places`. Each one takes a revision. */
  steps: number
  waves: number
  /** By program. A place has the picks of its last processes, separated by spaces. The last pick has the trial. */
  places: Record<string, string[]>
  /** The program of each move of a place during the current stage. */
  moved: string[]
  /**
   * Since cluster version 6: the program that was failing before the trial, until its canary has
   * recovered.
   */
  repairing?: string
  /**
   * Since cluster version 6: the picks that have turned unready, and have lost their place to show
   * whether they recover. Each has the time of the cluster at which it did.
   */
  returned?: Record<string, number>
  /** Since cluster version 6: the programs whose requests have been worse with the change. */
  alarms?: Record<string, Alarm>
}

export const trialLimits = {
  places: 10_000,
  /** Enough for a crash loop. */
  picksPerPlace: 5,
  waves: 300,
  /** The number of rollouts in the trial of one process. */
  rollouts: 20,
  /** The differences of one rollout. The largest proposal fits, unless it shares or unshares a large collection. */
  bytes: 8 * 1024 * 1024,
  /** The differences of all rollouts of one process. */
  bytesPerProcess: 32 * 1024 * 1024,
}

/** The number of programs in one response. */
export const programsListedMax = 500

/** Returns the percentage in a name such as `5%`. */
export function percentOf (name: string): number | undefined {
  return /^\d+(\.\d+)?%$/.test(name) ? parseFloat(name) : undefined
}

export function isMistypedPercent (name: string): boolean {
  return percentOf(name) === undefined && /^[\d.,]+$|%/.test(name)
}

export function currentPickOf (place: string): string {
  return place.slice(place.lastIndexOf(' ') + 1)
}

/** Returns the picks that have a trial at present. */
export function picksOf (trial: Trial | undefined): Set<string> {
  const places = Object.values(trial?.places ?? {}).flat()
  return new Set(places.map(currentPickOf))
}

/** Returns the same object if there is nothing to remove. */
export function withoutPicks (trial: Trial, picks: ReadonlySet<string>): Trial {
  if (picks.size === 0) return trial
  const places: Trial['places'] = {}
  for (const [program, own] of Object.entries(trial.places)) {
    const kept = own.filter((place) => !picks.has(currentPickOf(place)))
    if (kept.length > 0) places[program] = kept
  }
  return { ...trial, places }
}

/** The id of the trial of a process lists one such part for each rollout, separated by commas. */
export function trialPartOf (rollout: number, { revision }: Trial): string {
  return `${rollout}.${revision}`
}

export function partsOf (trialId: string | undefined): string[] {
  return trialId?.split(',') ?? []
}

export function sharePart (trialId: string | undefined, otherId: string | undefined): boolean {
  return partsOf(trialId).some((part) => partsOf(otherId).includes(part))
}

/** Returns the ids of the rollouts in the trial of a process. */
export function rolloutsIn (trialId: string | undefined): number[] {
  return partsOf(trialId).map((part) => parseInt(part))
}

/** Returns the parts of a rejected trial that the process has not accepted before. */
export function refusedParts ({ trial, rejected }: { trial?: string, rejected?: { trial?: string } }): string[] {
  return partsOf(rejected?.trial).filter((part) => !partsOf(trial).includes(part))
}

/** Why a process gets only the last write. */
export const untriedCauses = ['library', 'job', 'unwell', 'too-large'] as const

export type UntriedCause = typeof untriedCauses[number]

export const instanceStates = ['rejected', 'ended', 'picked', 'trying', 'waiting', 'untried'] as const

export type InstanceState = typeof instanceStates[number]

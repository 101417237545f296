/*
 * Decides whether the instances with a change serve their requests worse than those without it.
 * docs/internals/requests.md explains the figures.
 */
import {
  shareSignals, type Comparison, type RequestCounts, type ShareSignal, type Signal,
} from '../requests.ts'
import { countsOf, sum, type Period } from './counts.ts'

/** One instance with the change, during some time. */
export interface Sample {
  own: Period
  /** All instances without the change, in the same time. */
  others: Period
  /** Its own requests in the last half hour without the change, and just before it got it. */
  past: Period
  before: Period
  /**
   * Its usual requests, divided by those of the instances that now lack the change. With null, its
   * past alone says how many it should get.
   */
  usualPart: number | null
  /** It has not been ready with the change, so only failures count. */
  isStarting: boolean
}

export interface Finding extends Comparison {
  signal: Signal
  /** The logarithm of the factor by which "worse" explains the requests better than "usual". */
  evidence: number
  /** The instance that contributes most. */
  worst: Sample
}

/** A share is usual up to this multiple of the references, plus the margin. */
const factor = 2
const margin = 0.005

/** The past of its program counts like this many requests of an instance. */
const programWeight = 50

/** One client can cause a few bad requests in a row, so fewer than these are only a doubt. */
const badMin = 5

/** Counters stand still between two scrapes, so a shorter time without any is only a doubt. */
const idleMsMin = 20_000

/** From this evidence on, more requests should decide. */
export const doubtEvidence = 1

/** Returns the evidence that an alarm needs. False alarms add up, so it grows with the programs. */
export function alarmEvidence (programs: number): number {
  return 5 + Math.log(programs)
}

/** A second try tests one suspicion, and not many. */
export const secondAlarmEvidence = 4

/**
 * Returns the strongest sign that the instances of one program are worse, or null without any.
 *
 * @param past of the whole program
 * @param ignored the effects that are intended
 */
export function findWorse (
  samples: Sample[], past: Period, ignored: readonly Signal[]
): Finding | null {
  const ready = samples.filter(({ isStarting }) => !isStarting)
  const findings = [
    ...shareSignals.map((signal) => compare(signal, signal === 'failed' ? samples : ready, past)),
    findIdle(ready, past),
  ]
  return strongestOf(findings.filter((each) => each !== null && !ignored.includes(each.signal)))
}

export function strongestOf (findings: Array<Finding | null>): Finding | null {
  return findings.reduce((best, each) => (
    (each?.evidence ?? 0) > (best?.evidence ?? 0) ? each : best), null)
}

function compare (signal: ShareSignal, all: Sample[], past: Period): Finding | null {
  // The half request keeps a short past without failures from proving that there never are any.
  const programShare = (past[signal] + 0.5) / (past.total + 1)
  const expectedOf = (each: Sample): number => each.own.total * usualOf(signal, each, programShare)
  const samples = withoutOutliers(all, (each) => each.own[signal] - expectedOf(each))
  const own = sum(samples.map((each) => each.own))
  if (own.total === 0) return null

  const expected = samples.reduce((total, each) => total + expectedOf(each), 0)
  const found = evidenceAbove(expected / own.total, own[signal], own.total)
  const evidence = own[signal] < badMin ? asDoubt(found) : found
  const without = referenceOf(own, othersOf(samples), past)
  return { signal, evidence, with: countsOf(own), without, worst: samples[0]! }
}

/** Returns the highest share among the references of an instance. */
function usualOf (signal: ShareSignal, sample: Sample, programShare: number): number {
  const { others, past, before } = sample
  const ownShare = (past[signal] + programWeight * programShare) / (past.total + programWeight)
  // A short time is mostly noise, so it counts only if the instance was already in trouble.
  const wasWorse = before[signal] > 2 &&
    evidenceAbove(ownShare, before[signal], before.total) > doubtEvidence
  return Math.max(ownShare, shareOf(signal, others), wasWorse ? shareOf(signal, before) : 0)
}

/**
 * The log-likelihood ratio of the observed share against the highest usual one, or 0 below that.
 * This is the generalized likelihood ratio test: T. L. Lai, Sequential Analysis, 2001.
 */
function evidenceAbove (usual: number, bad: number, total: number): number {
  const limit = limitOf(usual)
  if (bad <= limit * total) return 0
  const good = total - bad
  const ofGood = good === 0 ? 0 : good * Math.log(good / total / (1 - limit))
  return bad * Math.log(bad / total / limit) + ofGood
}

function asDoubt (evidence: number): number {
  return Math.min(evidence, secondAlarmEvidence)
}

function limitOf (usual: number): number {
  return Math.min(factor * usual + margin, (1 + usual) / 2)
}

/** Compares two shares, however few requests they have. */
export function isAboveUsual (signal: ShareSignal, own: Period, usual: Period): boolean {
  return shareOf(signal, own) > limitOf(shareOf(signal, usual))
}

/** Finds instances that had requests, and get almost none while the others still get theirs. */
function findIdle (all: Sample[], programPast: Period): Finding | null {
  function expectedOf ({ own, others, past, usualPart }: Sample): number {
    const usual = past.total * own.ms / Math.max(1, past.ms)
    return usualPart === null ? usual : Math.min(usual, usualPart * others.total)
  }

  const samples = withoutOutliers(all, (each) => expectedOf(each) - each.own.total)
  const own = sum(samples.map((each) => each.own))
  const expected = samples.reduce((total, each) => total + expectedOf(each), 0)
  if (own.total >= expected / 20) return null
  // Requests come in bursts, so a missing one says less than it would if all were independent.
  const found = expected / 4
  const evidence = samples.every((each) => each.own.ms < idleMsMin) ? asDoubt(found) : found
  const without = referenceOf(own, othersOf(samples), programPast)
  return { signal: 'idle', evidence, with: countsOf(own), without, worst: samples[0]! }
}

/**
 * Sorts the worst instances first, and omits less than a quarter of them. In a large program, some
 * machine always has a problem of its own.
 */
function withoutOutliers (samples: Sample[], excessOf: (sample: Sample) => number): Sample[] {
  const sorted = samples.toSorted((a, b) => excessOf(b) - excessOf(a))
  return sorted.slice(Math.floor(Math.max(0, samples.length - 1) / 4))
}

/** The samples overlap in time, so the longest one has all requests of the others. */
function othersOf (samples: Sample[]): Period {
  return samples.map(({ others }) => others).reduce((a, b) => b.total > a.total ? b : a)
}

/** Returns the figures that people see beside those of the instances with the change. */
export function referenceOf (own: Period, others: Period, past: Period): RequestCounts {
  const hasEnoughOthers = others.total > 0 && 2 * others.total >= own.total
  return countsOf(hasEnoughOthers || others.total > past.total ? others : past)
}

export function shareOf (signal: ShareSignal, counts: RequestCounts): number {
  return counts.total === 0 ? 0 : counts[signal] / counts.total
}

/* The intended effects on requests that `apply` declares. */
import { keyOf } from '../../../formats/mark/item.ts'
import { signals, type Signal } from '../../../model/requests.ts'
import { expectText } from '../../../presentation/requests.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { readTrailers } from '../../tree/git/trailers.ts'
import type { Pending } from './pending.ts'
import type { Prepared } from './prepared.ts'

/** Adds the trailers of the commits to the signals of `--expect`. */
export function expectOf (prepared: Prepared, flagged: Signal[] = []): Signal[] | undefined {
  const { checkout, marking } = prepared
  const trailers = checkout && readTrailers(checkout, marking!.previous, waitingCommits(prepared))
  const all = signals.filter((signal) => flagged.includes(signal) || trailers?.includes(signal))
  return all.length === 0 ? undefined : all
}

function waitingCommits ({ marking, plan }: Prepared): string[] {
  const later = plan.deferred.flatMap(({ cause, changes }) => cause === 'rollout' ? changes : [])
  const commits = plan.changes.concat(later).map((change) => marking!.waiting.get(keyOf(change))?.[1])
  return [...new Set(commits)].filter((commit) => commit !== undefined)
}

export function expectLines (expect: Signal[] | undefined): string[] {
  return expect === undefined ? [] : [`Expected: ${expectText(expect)}.`]
}

/** A running rollout keeps its signals, and the jobs of later commits must still join it. */
export function warnOfOtherExpect ({ id, expect = [] }: Pending, wanted: Signal[] = []): void {
  const missing = wanted.filter((signal) => !expect.includes(signal))
  if (missing.length > 0) {
    printWarning(`rollout ${id} has started without --expect ${missing.join()}, so this effect ` +
      `can still abort it. To start over, run "changewell rollouts abort ${id}", and apply again.`)
  } else if (expect.length > wanted.length) {
    printWarning(`unlike this command, rollout ${id} expects ${expectText(expect)}.`)
  }
}

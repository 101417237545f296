/* A rollout has one result for each program that it reaches. See docs/concepts/rollouts.md. */
import { programsListedMax } from './trial.ts'

/** In the order of a list. `pending` and `blocked` exist only before the last write. */
export const resultNames = ['blocked', 'untried', 'pending', 'tried'] as const

export type ResultName = typeof resultNames[number]

/** The program cannot try the change now, so the rollout waits. */
export const blockingCauses = {
  disconnected: 'its instances have lost their connection, or are restarting',
  'controller-away': 'its controller does not report',
  unready: 'its instances are not ready',
  repairing: 'it was failing, and its canary has not recovered with the change yet',
  'cannot-start': 'its canary cannot start',
  'too-large': 'its values would change by more than 8 MiB',
}

/** The program does not try the change, and the rollout continues. */
export const passingCauses = {
  job: 'it is a job or an inactive workload, and gets the change at its next start',
  'no-trials': 'it takes no trials, as under "run --signal" or with an old library',
  'no-canary': 'its workload has no canary, and gets only a rolling update',
  sealed: 'it cannot open a sealed value: it gets ciphertext without --unseal, ' +
    'and nothing in a ConfigMap',
  failing: 'it was already failing',
  stopped: 'all its instances have stopped',
  silent: 'its instances no longer report',
  'no-reader': 'no program there reports that it reads these values',
  'ended-early': 'the rollout was finished early',
}

export type ResultCause = keyof typeof blockingCauses | keyof typeof passingCauses

export const causeTexts: Record<ResultCause, string> = { ...blockingCauses, ...passingCauses }

export interface ProgramResult {
  tenant: string
  /** Absent with the cause `no-reader`. A reader has chosen it. */
  name?: string
  result: ResultName
  /** Only with `blocked` and `untried`. */
  cause?: ResultCause
}

export interface Results {
  /** The first ones, in the order of `resultNames`. */
  programs: ProgramResult[]
  /** Includes those that the list leaves off. */
  counts: Record<ResultName, number>
}

export function resultOfCause (cause: ResultCause): ResultName {
  return cause in blockingCauses ? 'blocked' : 'untried'
}

/** @param all with the most important programs first */
export function listResults (all: ProgramResult[]): Results {
  const counts = { blocked: 0, untried: 0, pending: 0, tried: 0 }
  for (const { result } of all) counts[result]++
  const sorted = resultNames.flatMap((name) => all.filter(({ result }) => result === name))
  return { programs: sorted.slice(0, programsListedMax), counts }
}

import type { Update } from '../../../model/proposal-record.ts'
import type { Rollout, Stage } from '../../../model/rollout-record.ts'
import type { WriteDraft } from '../../../model/types.ts'
import type { LeaderContext } from '../../../plugins/features/delivery/proposals/keeper.ts'

export type Run = [title: string, run: (transcript: Transcript) => Promise<void>]

/**
 * One line for each step that the cluster proposes: the seconds since the first line, the id of the
 * rollout, the event, and what the step stores. A failed write ends with `=>` and its error.
 * The actions of a script start with `--`.
 */
export class Transcript {
  readonly #lines: string[] = []
  #startedAt: number | undefined

  get text (): string {
    return this.#lines.map((line) => `${line}\n`).join('')
  }

  /** Returns the index of the new line. */
  add (now: number, text: string): number {
    const seconds = (now - (this.#startedAt ??= now)) / 1000
    return this.#lines.push(`${seconds.toFixed(2).padStart(7)} ${text}`) - 1
  }

  /** Returns a `propose` that also records each write. */
  observe ({ now, propose }: Pick<LeaderContext, 'now' | 'propose'>): LeaderContext['propose'] {
    return async (write) => {
      const at = this.add(now(), this.describe(write))
      const outcome = await propose(write).catch((error: Error & { code?: string }) => {
        this.#lines[at] += ` => ${error.code ?? error.message}`
        throw error
      })
      if (!outcome.ok) this.#lines[at] += ` => ${outcome.code}`
      return outcome
    }
  }

  describe ({ step, then, attribution }: WriteDraft): string {
    const { id, state, event, rollout } = step as Update
    const cause = [event?.pauseCause, event?.errorCode].filter(Boolean).join(' ')
    const skippedStages = attribution?.review?.skippedStages
    return [
      `#${id} ${event?.type ?? (rollout?.outcome === undefined ? 'progress' : 'watched')}`,
      event?.ring,
      cause && `(${cause})`,
      `[${[state, ...rollout === undefined ? [] : factsOf(rollout)].join(', ')}]`,
      then.length > 0 && `operations=${then.length}`,
      skippedStages !== undefined && `skippedStages=${skippedStages}`,
      event?.reason ?? rollout?.outcome?.summary,
    ].filter(Boolean).join(' ')
  }
}

function factsOf (rollout: Rollout): string[] {
  const { stages, trial, withdrawal, waitedMs, isHeld, retry, watchSeconds, outcome } = rollout
  if (outcome !== undefined) return [outcome.result]
  return [
    ...stages.filter(({ state }) => state !== 'pending').map(describeStage),
    trial !== undefined && `wave ${trial.waves} picks ${Object.values(trial.places).flat().length}`,
    withdrawal !== undefined && `returning ${Object.values(withdrawal.places).flat().length}`,
    waitedMs !== undefined && `waited ${waitedMs / 1000}`,
    isHeld === true && 'held',
    retry !== undefined && (retry.isAlone === true ? 'retry alone' : 'retry'),
    watchSeconds !== undefined && `watch ${watchSeconds}`,
  ].filter((fact) => fact !== false)
}

function describeStage ({ ring, rings, state, bakedMs, habits }: Stage): string {
  return [
    `${ring} ${state}`,
    bakedMs > 0 && bakedMs / 1000,
    rings.some(({ isIdle }) => isIdle) && '+idle',
    habits !== undefined && '+habits',
  ].filter(Boolean).join(' ')
}

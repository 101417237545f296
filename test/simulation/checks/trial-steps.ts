import type { Update } from '../../../model/proposal-record.ts'
import type { Rollout } from '../../../model/rollout-record.ts'
import type { Trial } from '../../../model/trial.ts'
import type { Outcome } from '../../../model/types.ts'
import type { ApplyRequest } from '../../../plugins/raft/runtime/driver.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { TrialProcess, TrialProcesses } from '../clients/trial-processes.ts'
import type { Environment } from '../environment/environment.ts'
import type { SimNode } from '../nodes/node.ts'
import { rolloutMillis } from '../nodes/rollouts.ts'
import type { Check } from './check.ts'
import { stepsOf } from './rollouts.ts'

/** The look behind a step can have missed a younger confirmation. */
const settledMs = 5000

/** Checks which processes a step picks, and on what evidence, when the first node applies it. */
export class TrialStepCheck implements Check {
  readonly #env: Environment
  readonly #processes: TrialProcesses
  /** By the id of the rollout. */
  readonly #trials = new Map<number, Trial | undefined>()
  /** By the id of the rollout: the places of its last step that had some. */
  readonly #places = new Map<number, Trial['places']>()
  #index = 0

  constructor (env: Environment, processes: TrialProcesses) {
    this.#env = env
    this.#processes = processes
  }

  applied (
    { machine: { database } }: SimNode, { entries }: ApplyRequest, outcomes: ReadonlyArray<Outcome | null>
  ): void {
    this.#processes.learn()
    const steps = entries.flatMap((entry, at) => entry.index > this.#index ? stepsOf(entry, outcomes[at]!) : [])
    this.#index = Math.max(this.#index, database.applied.index)
    for (const step of steps) if (step.rollout !== undefined) this.#checkStep(step, step.rollout)
  }

  #checkStep ({ id, event }: Update, rollout: Rollout): void {
    const [before, after] = [this.#trials.get(id), rollout.trial]
    this.#trials.set(id, after)
    if (rollout.withdrawal !== undefined) this.#checkReturn(id, rollout)
    const served = after ?? rollout.withdrawal
    if (served !== undefined) this.#places.set(id, served.places)
    if (event?.type === 'retried' && after !== undefined) throw new Violation('no trial left', `rollout ${id} keeps its trial for a retry`)
    if (after === undefined) return
    const isWave = after.waves > (before?.waves ?? 0)
    if (isWave) this.#env.counts.add('waves')
    this.#checkSizes(id, rollout, before, isWave)
    if (before === undefined || !(isWave || ['stage-confirmed', 'stage-passed', 'finished'].includes(event?.type ?? ''))) return
    for (const places of Object.values(before.places)) this.#checkEvidence(`${id}.${after.revision}`, places)
  }

  /** A withdrawal only shrinks. At most a quarter of the processes that have long run with it return together. */
  #checkReturn (id: number, { trial, withdrawal }: Rollout): void {
    const fail = (text: string): never => { throw new Violation('waves of a withdrawal', `rollout ${id} ${text}`) }
    const before = this.#places.get(id) ?? {}
    const kept = Object.values(withdrawal!.places).flat()
    this.#env.counts.add('withdrawal steps')
    if (trial !== undefined) fail('starts a trial during its withdrawal')
    if (kept.some((place) => !Object.values(before).flat().includes(place))) fail('adds a place to its withdrawal')
    for (const [program, places] of Object.entries(before)) {
      const processes = places.map((place) => this.#processesOf(place).at(-1)!)
      // After an end, the program can count as broken.
      if (processes.some(({ end }) => end !== undefined)) continue
      const isSettled = ({ confirmed, trialAt = Infinity }: TrialProcess): boolean => (
        confirmed.has(`${id}.${withdrawal!.revision}`) && trialAt < rolloutMillis(this.#env) - settledMs)
      const returned = processes.filter((process, at) => !kept.includes(places[at]!) && isSettled(process))
      const quarter = Math.max(1, Math.floor(processes[0]!.program.size / 4))
      if (returned.length > quarter) fail(`restarts ${returned.length} healthy processes of ${program}`)
    }
  }

  /** One process comes first, then one of each program, then at most a quarter at a time, up to the percentage. */
  #checkSizes (id: number, { stages, trial }: Rollout, before: Trial | undefined, isWave: boolean): void {
    const fail = (text: string): never => { throw new Violation('size of waves', `rollout ${id} ${text}`) }
    const total = Object.values(trial!.places).flat().length
    if (before === undefined && total !== 1) fail(`starts with ${total} processes`)
    const percent = stages.findLast(({ state }) => state !== 'pending')?.percent ?? 0
    const isRest = stages.every(({ state }) => state === 'passed')
    for (const [program, places] of Object.entries(trial!.places)) {
      const earlier = before?.places[program] ?? []
      if (places.length <= earlier.length) continue
      // A place counts for a while after the end of its process.
      const ended = earlier.filter((place) => this.#processesOf(place).at(-1)!.end !== undefined).length
      const size = this.#processesOf(places[0]!)[0]!.program.size + ended
      const quarter = Math.max(1, Math.floor(size / 4))
      // The rest includes the last quarter if another program has only one running process.
      const goal = isRest ? size : Math.ceil(size * percent / 100)
      const allowed = isWave ? Math.min(goal, earlier.length === 0 ? 1 : earlier.length + quarter) : earlier.length
      if (places.length > allowed) fail(`picks ${places.length} of ${size} processes in ${program} after ${earlier.length}`)
    }
  }

  /** Each program has a confirmation, and only a place that has lost a process can lack one. */
  #checkEvidence (trial: string, places: string[]): void {
    const all = places.map((place) => this.#processesOf(place))
    const lacking = all.filter((place) => !place.some(({ confirmed }) => confirmed.has(trial)))
    const isExcused = lacking.every(([first, ...heirs]) => first!.end !== undefined || heirs.length > 0)
    if (lacking.length < all.length && isExcused) return
    throw new Violation('confirmed waves', `the trial ${trial} goes on without ${lacking.map((place) => place.at(-1)!.pick).join(', ')}`)
  }

  #processesOf (place: string): TrialProcess[] {
    return place.split(' ').map((pick) => this.#processes.all.find((process) => process.pick === pick)!)
  }
}

import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import { servedTrialOf } from '../../../../model/rollout-record.ts'
import { quarterOf } from '../../../../model/rollout/waves.ts'
import {
  currentPickOf, partsOf, picksOf, trialPartOf, withoutPicks, type Trial,
} from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import { isRunning, restartMsMax, type ReachedProgram, type Unit } from '../trials/programs.ts'
import { isAbandoned, mayBeVictim } from '../trials/succession.ts'
import type { TrialView } from '../trials/trial-view.ts'

/** A process that no look has seen restart for this time is forgotten. */
const memoryMs = 3_600_000

/**
 * Limits the restarts that all rollouts and withdrawals cause together to a quarter of each
 * program. A process is restarting while it is starting, or has not confirmed the trial that the
 * records give it. A canary that the values may have ended counts too, while its place waits for
 * it. The methods do not wait, so two looks cannot spend the same room.
 */
export class Budget {
  readonly #context: Pick<LeaderContext, 'database' | 'now'>
  /** By the id of the rollout: its trial after the step that follows this version of the record. */
  readonly #reserved = new Map<number, { version: number, trial: Trial }>()
  /** By the pick of a process and the trial that it should have. */
  readonly #restarts = new Map<string, { since: number, seenAt: number }>()

  constructor (context: Pick<LeaderContext, 'database' | 'now'>) {
    this.#context = context
  }

  /**
   * Returns the trial with those of its new places that fit, or null if none does. Reserves them
   * until the next step of the record.
   */
  fitWave (record: ProposalRecord, view: TrialView, wanted: Trial): Trial | null {
    const picked = picksOf(wanted)
    const added = (program: ReachedProgram): Unit[] => (
      program.free.filter(({ pick }) => picked.has(pick)))
    this.#reserved.delete(record.id)
    const { fitting, waiting } = this.#sort(view, added)
    if (fitting.size === 0) return null
    return this.#reserve(record, withoutPicks(wanted, waiting))
  }

  /** Returns true if all moves of a view fit, and then reserves their room. */
  fitMoves (record: ProposalRecord, view: TrialView): boolean {
    const stored = picksOf(record.rollout!.trial)
    const moved = ({ places }: ReachedProgram): Unit[] => places.flatMap(({ unit }) => (
      unit !== undefined && !stored.has(unit.pick) ? [unit] : []))
    this.#reserved.delete(record.id)
    if (this.#sort(view, moved).waiting.size > 0) return false
    this.#reserve(record, view.trial!)
    return true
  }

  /**
   * Returns a withdrawal without the places that return now, and reserves their room.
   *
   * @param due the picks that return in any case
   */
  fitReturn (record: ProposalRecord, view: TrialView, due: ReadonlySet<string>): Trial {
    const trial = withoutPicks(record.rollout!.withdrawal!, due)
    // The processes that are due restart too, and so take their room first.
    this.#reserve(record, trial)
    const healthy = ({ places }: ReachedProgram): Unit[] => places.flatMap(({ unit }) => (
      isRunning(unit) && !due.has(unit!.pick) ? [unit!] : []))
    const { fitting } = this.#sort(view, healthy)
    return this.#reserve(record, withoutPicks(trial, fitting))
  }

  /**
   * Returns the trial without those places of one program that return now, and reserves their
   * room. Returns null if none does.
   *
   * @param isOverdue one place returns even without room
   */
  fitTakeBack (
    record: ProposalRecord, view: TrialView, programId: string, isOverdue: boolean
  ): Trial | null {
    const trial = record.rollout!.trial!
    const running = ({ id, places }: ReachedProgram): Unit[] => places.flatMap(({ unit }) => (
      id === programId && isRunning(unit) ? [unit!] : []))
    this.#reserved.delete(record.id)
    const { waiting } = this.#sort(view, running)
    const picks = trial.places[programId]!.map(currentPickOf)
    const fitting = picks.filter((pick) => !waiting.has(pick))
    const due = fitting.length === 0 && isOverdue ? picks.slice(0, 1) : fitting
    return due.length === 0 ? null : this.#reserve(record, withoutPicks(trial, new Set(due)))
  }

  #reserve ({ id, version }: ProposalRecord, trial: Trial): Trial {
    this.#reserved.set(id, { version, trial })
    return trial
  }

  /** Sorts the picks of the units that a step is to restart. */
  #sort (
    { programs, part, now }: TrialView, unitsOf: (program: ReachedProgram) => Unit[]
  ): { fitting: Set<string>, waiting: Set<string> } {
    this.#forget()
    const trials = this.#trials()
    const fitting = new Set<string>()
    const waiting = new Set<string>()
    for (const program of programs) {
      const units = unitsOf(program)
      if (units.length === 0) continue
      const running = [...program.units.values()]
        .filter((unit) => isRunning(unit) && !isSpare(unit))
      const restarting = this.#restartingOf(running, partsByPick(trials, program.id))
      const size = Math.max(running.length, program.places.length + program.free.length)
      const victims = program.places.filter((place) => (
        !isAbandoned(place, now) && mayBeVictim(place.unit!.head, part!)))
      let room = quarterOf(size) - restarting.size - victims.length
      for (const unit of units) {
        // A process that is already restarting takes no further room.
        const needsRoom = !restarting.has(unit) && !isSpare(unit)
        if (needsRoom) room--
        const fits = !needsRoom || room >= 0
        if (fits) fitting.add(unit.pick)
        else waiting.add(unit.pick)
      }
    }
    return { fitting, waiting }
  }

  /** Returns the trials by the id of their rollout, as they are after the steps under way. */
  #trials (): Map<number, Trial> {
    const { active, withdrawing } = this.#context.database.proposals
    const trials = new Map<number, Trial>()
    for (const { id, rollout } of [...active.values(), ...withdrawing.values()]) {
      const trial = servedTrialOf(rollout)
      if (trial !== undefined) trials.set(id, trial)
    }
    for (const [id, { trial }] of this.#reserved) trials.set(id, trial)
    return trials
  }

  #restartingOf (running: Unit[], parts: Map<string, string[]>): Set<Unit> {
    const now = this.#context.now()
    const restarting = new Set<Unit>()
    for (const unit of running) {
      const given = parts.get(unit.pick) ?? []
      const key = `${unit.pick} ${given.join()}`
      if (!unit.members.some((member) => isRestarting(member, given))) {
        this.#restarts.delete(key)
        continue
      }
      const since = this.#restarts.get(key)?.since ?? now
      this.#restarts.set(key, { since, seenAt: now })
      if (now - since < restartMsMax) restarting.add(unit)
    }
    return restarting
  }

  #forget (): void {
    const { database: { proposals }, now } = this.#context
    for (const [id, { version }] of this.#reserved) {
      if (proposals.byId.get(id)?.version !== version) this.#reserved.delete(id)
    }
    const seenSince = now() - memoryMs
    for (const [key, { seenAt }] of this.#restarts) {
      if (seenAt < seenSince) this.#restarts.delete(key)
    }
  }
}

/** A spare is an addition to its program, so its start takes no instance away. */
function isSpare ({ head }: Unit): boolean {
  return head.isSpare === true
}

/** @param given the parts of the trial that the process should have */
function isRestarting (member: Member, given: string[]): boolean {
  const { end, probe, trial, refused, wasUnwell } = member
  if (end !== undefined || wasUnwell) return false
  if (probe?.state === 'starting') return true
  const confirmed = partsOf(trial)
  const lacksPart = given.some((part) => !confirmed.includes(part) && !refused.includes(part))
  return lacksPart || confirmed.some((part) => !given.includes(part))
}

function partsByPick (trials: Map<number, Trial>, programId: string): Map<string, string[]> {
  const parts = new Map<string, string[]>()
  for (const [id, trial] of trials) {
    for (const pick of trial.places[programId]?.map(currentPickOf) ?? []) {
      parts.set(pick, [...parts.get(pick) ?? [], trialPartOf(id, trial)])
    }
  }
  return parts
}

import { hash } from 'node:crypto'
import { ownBytes } from '../../../../lib/own-memory.ts'
import { jsonWith, timestampText } from '../../../../model/json/raw-json.ts'
import { withdrawalStartOf } from '../../../../model/proposal-record.ts'
import { servedTrialOf } from '../../../../model/rollout-record.ts'
import { picksOf, trialLimits, trialPartOf, type Trial } from '../../../../model/trial.ts'
import type { Database } from '../../../../storage/database/database.ts'
import {
  readDifferences, type Difference, type PendingWrite,
} from '../../../../storage/plan/pending-write.ts'
import type { StreamTrial } from '../../../feed/stream.ts'
import type { Effects } from './effects.ts'

/** The process behind a stream. */
export interface TrialReader {
  pick: string
  /** Tenant ids from the top level down to its tenant. */
  path: number[]
  inherit: boolean
  /** Runs a read in a turn of the caller. */
  inTurn: <Result>(read: () => Promise<Result>) => Promise<Result>
  /** Called with the id of each trial that the process gets. */
  onTrial: (id: string | undefined) => void
}

/** The lines of docs/internals/trial-protocol.md. */
interface Lines {
  /** Absent if the lines say that there is no trial. */
  id?: string
  bytes: Buffer
  /** Equal for equal lines. Empty without a trial, like the digest of a new stream. */
  digest: string
}

/** The lines of a reader depend only on these texts. Both are empty without a trial. */
interface ReaderState {
  /** Changes when a rollout picks the process, or releases it. */
  trials: string
  /** Changes when a committed write can have altered the differences. */
  data: string
}

interface RolloutTrial {
  rollout: number
  trial: Trial
}

const noTrial: Lines = { bytes: Buffer.from('{"trial":{"id":null,"changes":0}}\n'), digest: '' }

/**
 * If writes outdate a trial faster than it is read, a stream completes a state with this attempt,
 * and corrects it afterwards. Otherwise, the process would get no change at all.
 */
const attemptsMax = 2

/** Memory for the lines that the processes of a tenant share. */
const sharedBytesMax = 32 * 1024 * 1024

/** The estimated memory of shared lines, in addition to their bytes. */
const sharedOverheadBytes = 1024

/** On every node, sends the trials of the published revision to the picked processes. */
export class TrialDelivery {
  readonly #database: Database
  readonly #effects: Effects
  /** By the id of the rollout. */
  readonly #trials = new Map<number, Trial>()
  /** The ids of the rollouts that have picked a process, in rising order. */
  readonly #byPick = new Map<string, number[]>()
  /**
   * The rollouts with a withdrawal that has started before the published revision. Their trials
   * must not hide a write, so they do not wait for the leader to end them.
   */
  readonly #yielding = new Set<number>()
  /** By the `ReaderState` for which the lines were read. */
  readonly #shared = new Map<string, Promise<Lines>>()
  #sharedBytes = 0
  /** Counts the changes of `#trials`. */
  #steps = 0

  constructor (database: Database, effects: Effects) {
    this.#database = database
    this.#effects = effects
    database.onChanges((changes) => {
      // Each step of a trial appends an event without a tenant.
      if (changes.some(({ scope }) => scope.tenants.length === 0)) this.#readTrials()
      else this.#readWithdrawals()
    })
    database.onRestore(() => this.#readTrials())
    this.#readTrials()
  }

  /** Returns the rollouts whose values a process gets. Further ones wait until these end. */
  rolloutsOf (pick: string): readonly number[] {
    return this.#byPick.get(pick)?.slice(0, trialLimits.rollouts) ?? []
  }

  /** Returns the rollouts that have places in a program, and give them to new processes. */
  rolloutsIn (program: string): number[] {
    const { withdrawing } = this.#database.proposals
    const rollouts: number[] = []
    for (const [rollout, { places }] of this.#trials) {
      if (Object.hasOwn(places, program) && !withdrawing.has(rollout)) rollouts.push(rollout)
    }
    return rollouts
  }

  open (reader: TrialReader): StreamTrial {
    /** The state and the digest of the last lines of this stream. */
    let sent = { trials: '', data: '', digest: '' }
    /** The last version at which `sent` was up to date. */
    let checkedVersion = -1
    /** The reads since the stream was last up to date, or has completed a state. */
    let attempts = 0
    if (!this.#byPick.has(reader.pick)) reader.onTrial(undefined)

    return {
      isDue: () => {
        const version = this.#steps + this.#effects.version
        if (version === checkedVersion) return false
        const { trials, data } = this.#stateOf(reader)
        if (trials !== sent.trials) return true
        if (data !== sent.data) return attempts < attemptsMax
        checkedVersion = version
        attempts = 0
        return false
      },

      next: async () => {
        // The state is complete only when the effects are loaded.
        await Promise.all(this.rolloutsOf(reader.pick).map((id) => this.#effects.of(id)))
        const before = this.#stateOf(reader)
        const lines = before.trials === '' ? noTrial : await this.#linesOf(reader, before)
        const after = this.#stateOf(reader)

        // The stream asks again if the lines have become outdated during the read.
        if (before.trials !== after.trials) return null
        attempts++
        if (before.data !== after.data && attempts < attemptsMax) return null

        const isSame = lines.digest === sent.digest
        sent = { ...before, digest: lines.digest }
        reader.onTrial(lines.id)
        return isSame ? null : lines.bytes
      },

      onComplete: () => { attempts = 0 },
    }
  }

  #stateOf ({ pick, path, inherit }: TrialReader): ReaderState {
    const rollouts = this.rolloutsOf(pick)
    if (rollouts.length === 0) return { trials: '', data: '' }
    const parts = rollouts.map((id) => trialPartOf(id, this.#trials.get(id)!))
    const revisions = rollouts.map((id) => {
      const effect = this.#effects.peek(id)
      return this.#yielding.has(id) ? `yields ${effect?.version}` : effect?.changedAt(path)
    })
    return { trials: parts.join(), data: `${path.at(-1)} ${inherit} ${revisions.join()}` }
  }

  /** Reads the lines once for all readers with the same state. */
  #linesOf (reader: TrialReader, state: ReaderState): Promise<Lines> {
    if (this.#sharedBytes > sharedBytesMax) this.#forgetLines()
    const key = `${state.trials} ${state.data}`
    const known = this.#shared.get(key)
    if (known !== undefined) return known

    // The trials can change while the read waits for its turn.
    const rollouts = this.rolloutsOf(reader.pick)
    const trials = rollouts.map((rollout) => ({ rollout, trial: this.#trials.get(rollout)! }))
    const lines = reader.inTurn(() => this.#read(reader, trials))
    lines.then(
      ({ bytes }) => { this.#sharedBytes += sharedOverheadBytes + bytes.length },
      () => this.#shared.delete(key)
    )
    this.#shared.set(key, lines)
    return lines
  }

  async #read ({ path, inherit }: TrialReader, wanted: RolloutTrial[]): Promise<Lines> {
    const trials: RolloutTrial[] = []
    const writes: PendingWrite[] = []
    for (const each of wanted) {
      const effect = await this.#effects.of(each.rollout)
      if (this.#yielding.has(each.rollout) && await effect.canHideWrite()) continue
      trials.push(each)
      writes.push(effect.write)
    }
    const reader = this.#database.catalog.tenantById(path.at(-1)!)
    if (reader === null || trials.length === 0) return noTrial
    // The tenant can be renamed during the read.
    const tenant = reader.name
    const bytesMax = Math.min(trials.length * trialLimits.bytes, trialLimits.bytesPerProcess)
    const differences = await readDifferences(this.#database, writes, reader, inherit, bytesMax)
    if (differences === null) return noTrial
    return encodeLines(trials, differences, tenant, inherit)
  }

  /** Brings `#trials` and `#byPick` up to date with the records of the rollouts. */
  #readTrials (): void {
    const { proposals: { active, withdrawing }, clusterId } = this.#database
    for (const id of new Set([...this.#trials.keys(), ...active.keys(), ...withdrawing.keys()])) {
      const rollout = (active.get(id) ?? withdrawing.get(id))?.rollout
      // A cluster that was restored from a backup must not continue the trials of the original.
      const trial = rollout?.clusterId === clusterId ? servedTrialOf(rollout) : undefined
      const known = this.#trials.get(id)
      const isSame = known?.revision === trial?.revision && known?.steps === trial?.steps
      if (!isSame) this.#setTrial(id, trial)
    }
    if (this.#trials.size === 0) this.#forgetLines()
    this.#readWithdrawals()
  }

  #readWithdrawals (): void {
    const { proposals: { withdrawing }, revision } = this.#database
    if (withdrawing.size + this.#yielding.size === 0) return
    for (const id of this.#yielding) if (!withdrawing.has(id)) this.#yielding.delete(id)
    for (const [id, record] of withdrawing) {
      if (this.#yielding.has(id) || revision <= withdrawalStartOf(record).revision) continue
      this.#yielding.add(id)
      this.#steps++
    }
  }

  /** @param trial undefined if the rollout no longer has one */
  #setTrial (rollout: number, trial: Trial | undefined): void {
    for (const pick of picksOf(this.#trials.get(rollout))) {
      const others = this.#byPick.get(pick)!.filter((id) => id !== rollout)
      this.#setRollouts(pick, others)
    }
    for (const pick of picksOf(trial)) {
      const others = this.#byPick.get(pick) ?? []
      this.#setRollouts(pick, [...others, rollout])
    }
    if (trial === undefined) this.#trials.delete(rollout)
    else this.#trials.set(rollout, trial)
    this.#steps++
  }

  #setRollouts (pick: string, rollouts: number[]): void {
    if (rollouts.length === 0) this.#byPick.delete(pick)
    else this.#byPick.set(pick, rollouts.sort((a, b) => a - b))
  }

  #forgetLines (): void {
    this.#shared.clear()
    this.#sharedBytes = 0
  }
}

/** Returns a header, and one line for each difference in the format of a change. */
function encodeLines (
  trials: RolloutTrial[], differences: Difference[], tenant: string, inherit: boolean
): Lines {
  const id = trials.map(({ rollout, trial }) => trialPartOf(rollout, trial)).join()
  const { revision, startedAt } = trials[0]!.trial
  const timestamp = timestampText(startedAt)
  const lines = [JSON.stringify({ trial: { id, changes: differences.length } })]
  for (const difference of differences) {
    const { type, collection, key, data } = difference
    const from = inherit ? difference.from : undefined
    lines.push(jsonWith({ revision, timestamp, type, tenant, collection, key, from }, { data }))
  }
  const bytes = ownBytes(Buffer.from(`${lines.join('\n')}\n`))
  return { id, bytes, digest: hash('sha1', bytes) }
}

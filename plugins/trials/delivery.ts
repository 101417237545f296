import { hash } from 'node:crypto'
import { jsonWith, timestampText } from '../../model/json/raw-json.ts'
import { currentPickOf, trialLimits, trialPartOf, type Trial } from '../../model/trial.ts'
import type { Database } from '../../storage/database/database.ts'
import { readDifferences } from '../../storage/plan/pending-write.ts'
import type { StreamTrial } from '../feed/stream.ts'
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
  id?: string
  bytes: Buffer
  digest: string
}

const noTrial: Lines = { bytes: Buffer.from('{"trial":{"id":null,"changes":0}}\n'), digest: '' }

/**
 * If writes outdate a trial faster than it is read, a stream completes a state with this attempt, and corrects it
 * afterwards. Otherwise, the process would get no change at all.
 */
const attemptsMax = 2

/** Memory for the lines that the processes of a tenant share. */
const sharedBytesMax = 32 * 1024 * 1024

/** On every node, sends the trials of the published revision to the streams of the picked processes. */
export class TrialDelivery {
  readonly #database: Database
  readonly #effects: Effects
  /** By the id of the rollout. */
  readonly #trials = new Map<number, Trial>()
  /** The ids of the rollouts that have picked a process, in rising order. */
  readonly #byPick = new Map<string, number[]>()
  readonly #shared = new Map<string, Promise<Lines>>()
  #sharedBytes = 0
  #steps = 0

  constructor (database: Database, effects: Effects) {
    this.#database = database
    this.#effects = effects
    // Each step of a trial appends an event without a tenant.
    database.onChanges((changes) => { if (changes.some(({ scope }) => scope.tenants.length === 0)) this.#readTrials() })
    database.onRestore(() => this.#readTrials())
    this.#readTrials()
  }

  rolloutsOf (pick: string): readonly number[] {
    return this.#byPick.get(pick)?.slice(0, trialLimits.rollouts) ?? []
  }

  /** Returns the rollouts that have places in a program. */
  rolloutsIn (program: string): number[] {
    return [...this.#trials].filter(([, { places }]) => Object.hasOwn(places, program)).map(([id]) => id)
  }

  open (reader: TrialReader): StreamTrial {
    let sent = { trials: '', data: '', digest: '' }
    let [checkedVersion, attempts] = [-1, 0]
    if (!this.#byPick.has(reader.pick)) reader.onTrial(undefined)
    return {
      isDue: () => {
        const version = this.#steps + this.#effects.version
        if (version === checkedVersion) return false
        const { trials, data } = this.#stateOf(reader)
        if (trials !== sent.trials || data !== sent.data) return trials !== sent.trials || attempts < attemptsMax
        checkedVersion = version
        attempts = 0
        return false
      },
      next: async () => {
        await Promise.all(this.rolloutsOf(reader.pick).map((id) => this.#effects.of(id)))
        const { trials, data } = this.#stateOf(reader)
        const { id, bytes, digest } = trials === '' ? noTrial : await this.#linesOf(reader, `${trials} ${data}`)
        const now = this.#stateOf(reader)
        if (trials !== now.trials || (++attempts < attemptsMax && data !== now.data)) return null
        const isSame = digest === sent.digest
        sent = { trials, data, digest }
        reader.onTrial(id)
        return isSame ? null : bytes
      },
      onComplete: () => { attempts = 0 },
    }
  }

  /** The lines of a reader depend only on these texts. They are empty without a trial. */
  #stateOf ({ pick, path, inherit }: TrialReader): { trials: string, data: string } {
    const rollouts = this.rolloutsOf(pick)
    if (rollouts.length === 0) return { trials: '', data: '' }
    return {
      trials: rollouts.map((id) => trialPartOf(id, this.#trials.get(id)!)).join(),
      data: `${path.at(-1)} ${inherit} ${rollouts.map((id) => this.#effects.peek(id)?.changedAt(path)).join()}`,
    }
  }

  #linesOf (reader: TrialReader, state: string): Promise<Lines> {
    if (this.#sharedBytes > sharedBytesMax) this.#forgetLines()
    if (!this.#shared.has(state)) {
      const trials = this.rolloutsOf(reader.pick).map((id) => [id, this.#trials.get(id)!] as const)
      const lines = reader.inTurn(() => this.#read(reader, trials))
      lines.then(({ bytes }) => { this.#sharedBytes += 1024 + bytes.length }, () => this.#shared.delete(state))
      this.#shared.set(state, lines)
    }
    return this.#shared.get(state)!
  }

  async #read ({ path, inherit }: TrialReader, trials: Array<readonly [number, Trial]>): Promise<Lines> {
    const writes = await Promise.all(trials.map(async ([id]) => (await this.#effects.of(id)).write))
    const reader = this.#database.catalog.tenantById(path.at(-1)!)
    if (reader === null) return noTrial
    const tenant = reader.name
    const bytesMax = trials.length * trialLimits.bytes
    const differences = await readDifferences(this.#database, writes, reader, inherit, bytesMax)
    if (differences === null) return noTrial
    const id = trials.map(([rollout, trial]) => trialPartOf(rollout, trial)).join()
    const [, { revision, startedAt }] = trials[0]!
    const timestamp = timestampText(startedAt)
    const lines = differences.map(({ type, collection, key, from, data }) => (
      jsonWith({ revision, timestamp, type, tenant, collection, key, from: inherit ? from : undefined }, { data })))
    const bytes = Buffer.from([JSON.stringify({ trial: { id, changes: lines.length } }), ...lines, ''].join('\n'))
    return { id, bytes, digest: hash('sha1', bytes) }
  }

  #readTrials (): void {
    const { proposals: { active }, clusterId } = this.#database
    for (const id of new Set([...this.#trials.keys(), ...active.keys()])) {
      const rollout = active.get(id)?.rollout
      const [before, after] = [this.#trials.get(id), rollout?.clusterId === clusterId ? rollout.trial : undefined]
      if (before?.revision === after?.revision && before?.steps === after?.steps) continue
      for (const pick of picksOf(before)) this.#setRollouts(pick, this.#byPick.get(pick)!.filter((each) => each !== id))
      for (const pick of picksOf(after)) this.#setRollouts(pick, [...this.#byPick.get(pick) ?? [], id])
      if (after === undefined) this.#trials.delete(id)
      else this.#trials.set(id, after)
      this.#steps++
    }
    if (this.#trials.size === 0) this.#forgetLines()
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

function picksOf (trial: Trial | undefined): Set<string> {
  return new Set(Object.values(trial?.places ?? {}).flat().map(currentPickOf))
}

import { decodeCommand } from '../../../model/command.ts'
import type { Update } from '../../../model/proposal-record.ts'
import type { Rollout } from '../../../model/rollout-record.ts'
import type { Outcome } from '../../../model/types.ts'
import { entryTypes, type Entry } from '../../../plugins/raft/core/index.ts'
import type { ApplyRequest } from '../../../plugins/raft/runtime/driver.ts'
import type { Database } from '../../../storage/database/database.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'
import { rolloutMillis } from '../nodes/rollouts.ts'
import type { Check } from './check.ts'

export const parent = 'production'
export const rings = ['canary', 'early']
export const collection = 'env'

/** The consumers of the rings and the processes with trials reject this value. */
export const badValue = 'bad value'

/** Returns a value that only the consumer of the parent rejects, after it has run with it for `delayMs`. */
export function harmfulValue (id: number, delayMs: number): unknown {
  return { id, delayMs }
}

/** Returns undefined unless the value is from `harmfulValue`. */
export function harmDelayMsOf (value: unknown): number | undefined {
  return (value as { delayMs?: number } | undefined)?.delayMs
}

const orderedTypes = ['stage-started', 'stage-confirmed', 'stage-passed', 'finished']

export interface Change {
  revision: number
  type: string
  tenant?: string
  collection?: string
  key?: string
  data?: unknown
  rollout?: number
}

/** Checks each step and each change of a rollout when the first node applies it. */
export class RolloutCheck implements Check {
  readonly #env: Environment
  readonly #cluster: Cluster
  /** The steps of the current attempt, by the id of the rollout. Omits pauses. */
  readonly #steps = new Map<number, string[]>()
  /** The steps of the first attempt, for the rollouts that have a second one. */
  readonly #firstSteps = new Map<number, string[]>()
  /** For each key in a ring, the rollout that has written it, or undefined for another caller. */
  readonly #writers = new Map<string, number | undefined>()
  /** By rollout and ring: the time for which any leader had the stage as baking and not paused. */
  readonly #bakedMs = new Map<string, number>()
  #baking = { stages: new Set<string>(), since: 0 }
  #index = 0
  #revision = 0

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
  }

  applied (
    { machine: { database } }: SimNode, { entries }: ApplyRequest, outcomes: ReadonlyArray<Outcome | null>
  ): void {
    this.#measureBaking()
    if (database.applied.index <= this.#index) return
    for (const [at, entry] of entries.entries()) {
      if (entry.index > this.#index) for (const step of stepsOf(entry, outcomes[at]!)) this.#checkStep(step, entry)
    }
    for (const text of this.#cluster.committedLog.feed.slice(this.#revision + 1)) this.#checkChange(JSON.parse(text))
    this.#checkOverrides(database)
    this.#index = database.applied.index
    this.#revision = database.revision
  }

  #measureBaking (): void {
    const now = rolloutMillis(this.#env)
    const { stages, since } = this.#baking
    for (const stage of stages) this.#bakedMs.set(stage, (this.#bakedMs.get(stage) ?? 0) + now - since)
    const records = this.#cluster.leaders.flatMap(({ machine }) => [...machine.database.proposals.active.values()])
    const baking = records.filter(({ state }) => state === 'running').flatMap(({ id, rollout }) => (
      rollout!.stages.filter(({ state }) => state === 'baking').map(({ ring }) => `${id} ${ring}`)))
    this.#baking = { stages: new Set(baking), since: now }
  }

  #checkStep ({ id, state, event, term, rollout }: Update, entry: Entry): void {
    const { type = 'progress', ring = '', identity } = event ?? {}
    const name = `${type} ${ring}`.trim()
    const earlier = this.#steps.get(id) ?? []
    this.#env.counts.add(`rollout steps: ${type}`)
    if (identity === undefined && type !== 'aborted' && term !== entry.term) {
      throw new Violation('no step of an old leader', `rollout ${id} has "${name}" from term ${term} in term ${entry.term}`)
    }
    const isReturn = state === 'aborted' && event === undefined && earlier.at(-1) === 'aborted'
    // The last wave of a withdrawal is the last step.
    if (isReturn && rollout!.withdrawal === undefined) this.#steps.set(id, [...earlier, 'returned'])
    if (isReturn) return
    const endsWatch = rollout?.outcome !== undefined
    const hasEnded = earlier.includes('aborted') || earlier.includes('finished')
    const isOrdered = orderedTypes.includes(type)
    const isMisplaced = isOrdered ? name !== stepOrderOf(rollout!)[earlier.length] : type === 'retried' && this.#firstSteps.has(id)
    if ((endsWatch ? earlier.at(-1) !== 'finished' : hasEnded) || isMisplaced) {
      throw new Violation('order of steps', `rollout ${id} has "${name}" after "${earlier.at(-1)}"`)
    }
    if (type === 'retried') this.#restart(id, rollout!)
    if (isOrdered || type === 'aborted' || endsWatch) this.#steps.set(id, [...earlier, name])
    if (type !== 'stage-passed') return
    const { seconds } = rollout!.stages.find((stage) => stage.ring === ring)!
    const bakedMs = Math.ceil(this.#bakedMs.get(`${id} ${ring}`) ?? 0)
    if (bakedMs < seconds * 1000) throw new Violation('full baking time', `rollout ${id} passes ${ring} after ${bakedMs} ms of ${seconds} s`)
  }

  #restart (id: number, { stages }: Rollout): void {
    this.#firstSteps.set(id, this.#steps.get(id) ?? [])
    this.#steps.delete(id)
    for (const { ring } of stages) this.#bakedMs.delete(`${id} ${ring}`)
  }

  #checkChange (change: Change): void {
    const { type, tenant = '', key, data, rollout } = change
    if (change.collection !== collection || key === undefined) return
    const [, ring] = tenant.split('/')
    const place = `${key} in ${tenant}`
    const step = ring === undefined ? 'finished' : `stage-started ${ring}`
    const attempts = [this.#steps, this.#firstSteps]
    const isEarly = rollout !== undefined && !attempts.some((steps) => steps.get(rollout)?.includes(step))
    if (isEarly || (data === badValue && ring !== rings[0])) throw new Violation('only reached rings', `rollout ${rollout} writes ${place}`)
    if (ring === undefined) return
    if (rollout !== undefined && this.#writers.has(place) && this.#writers.get(place) !== rollout) {
      throw new Violation('overrides of others stay', `rollout ${rollout} has a ${type} of ${place}`)
    }
    if (type === 'put') this.#writers.set(place, rollout)
    else this.#writers.delete(place)
  }

  #checkOverrides ({ proposals }: Database): void {
    for (const [place, id] of this.#writers) {
      if (id === undefined) continue
      const isStarted = this.#steps.get(id)?.includes(`stage-started ${place.split('/')[1]}`) === true
      if (!proposals.active.has(id) || !isStarted) throw new Violation('no override left', `rollout ${id} has left ${place}`)
    }
  }
}

function stepOrderOf ({ stages }: Rollout): string[] {
  return [...stages.flatMap(({ ring }) => orderedTypes.slice(0, -1).map((type) => `${type} ${ring}`)), 'finished']
}

/** Returns the steps of an entry that have changed a record. */
export function stepsOf ({ type, data }: Entry, outcome: Outcome | null): Update[] {
  if (type !== entryTypes.command || data.length === 0 || outcome?.ok !== true) return []
  const command = decodeCommand(data)
  const applied = command.kind === 'writes' ? command.writes.filter((_, at) => outcome.parts![at]!.ok) : [command]
  return applied.flatMap((each) => each.kind === 'write' && each.step !== undefined && 'id' in each.step ? [each.step] : [])
}

import { isDeepStrictEqual } from 'node:util'
import { writeOf, type ProposalRecord } from '../../../model/proposal-record.ts'
import type { Outcome } from '../../../model/types.ts'
import type { ApplyRequest } from '../../../plugins/raft/runtime/driver.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'
import type { Check } from './check.ts'
import { harmDelayMsOf, parent, stepsOf, type Change } from './rollouts.ts'

/**
 * Checks how the watch of a last write ends, when the first node applies this step. `RolloutCheck` ensures that it ends
 * at most once, and `RolloutClient.blocker` that it ends at all.
 */
export class LastWriteCheck implements Check {
  readonly #env: Environment
  readonly #cluster: Cluster
  #index = 0

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
  }

  applied (
    { machine: { database } }: SimNode, { entries }: ApplyRequest, outcomes: ReadonlyArray<Outcome | null>
  ): void {
    const steps = entries.flatMap((entry, at) => entry.index > this.#index ? stepsOf(entry, outcomes[at]!) : [])
    this.#index = Math.max(this.#index, database.applied.index)
    for (const { id, rollout } of steps) {
      if (rollout?.outcome !== undefined) this.#checkEnd(database.proposals.byId.get(id)!)
    }
  }

  #checkEnd (record: ProposalRecord): void {
    const { id, state, events, rollout } = record
    const { previous, revision } = writeOf(record)!
    const changes = this.#changesOfParent()
    const isHarmful = changes.some((change) => (
      change.revision > previous! && change.revision <= revision && harmDelayMsOf(change.data) !== undefined))
    const later = changes.filter((change) => change.revision > revision)
    const end = state === 'undone' ? state : rollout!.outcome!.result
    this.#env.counts.add(`last writes: ${end}`)
    const allowed = isHarmful ? ['undone'] : ['good']
    if (later.length > 0) allowed.push('unknown', ...isHarmful ? ['bad'] : [])
    if (!allowed.includes(end)) {
      const value = isHarmful ? 'harmful' : 'good'
      throw new Violation('result of the watch', `rollout ${id} has a ${value} value, but is ${end}: ${rollout!.outcome!.summary}`)
    }
    if (end !== 'undone') return
    const undo = events.at(-1)!
    const overwritten = later.find((change) => change.revision <= (undo.previous ?? undo.revision))
    if (overwritten !== undefined) throw new Violation('later writes stay', `rollout ${id} is undone after revision ${overwritten.revision}`)
    if (!isDeepStrictEqual(valuesAt(changes, undo.revision), valuesAt(changes, previous!))) {
      throw new Violation('complete undo', `revision ${undo.revision} does not restore the values from before rollout ${id}`)
    }
  }

  /** Each rollout writes all keys of the parent. */
  #changesOfParent (): Change[] {
    return this.#cluster.committedLog.feed.slice(1).map((text): Change => JSON.parse(text))
      .filter(({ tenant, key }) => tenant === parent && key !== undefined)
  }
}

function valuesAt (changes: Change[], revision: number): Map<string, unknown> {
  const values = new Map<string, unknown>()
  for (const { type, key, data } of changes.filter((change) => change.revision <= revision)) {
    if (type === 'put') values.set(key!, data)
    else values.delete(key!)
  }
  return values
}

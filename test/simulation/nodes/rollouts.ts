import type { ProposalRecord } from '../../../model/proposal-record.ts'
import { judge } from '../../../model/verdict/judge.ts'
import type { Scope } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import type { Members } from '../../../plugins/features/delivery/consumers/members.ts'
import type { LeaderContext } from '../../../plugins/features/delivery/proposals/keeper.ts'
import type { RolloutAlarms } from '../../../plugins/features/delivery/rollouts/alarms.ts'
import type { TrialDelivery } from '../../../plugins/features/delivery/trials/delivery.ts'
import type { TrialView } from '../../../plugins/features/delivery/trials/trial-view.ts'
import type { RolloutConsumers } from '../clients/rollout-consumers.ts'
import type { TrialProcesses } from '../clients/trial-processes.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from './cluster.ts'
import { startMillis } from './initial-state.ts'
import type { SimNode } from './node.ts'
import { NodeTasks } from './tasks.ts'

const gaps = ['There is no response from a node.']

/** The clock of rollouts is 50 times as fast as virtual time, so that a run has several of them. */
export function rolloutMillis ({ events }: Environment): number {
  return events.now / 20
}

/** Runs the real keeper, driver, alarms, verdict and trials on a node, until its database is replaced. */
export class NodeRollouts {
  readonly alarms: RolloutAlarms
  readonly delivery: TrialDelivery
  readonly #tasks: NodeTasks
  readonly #workers: Array<{ tick: () => Promise<void> }>

  /** @param processes null if no consumer accepts trials */
  constructor (
    env: Environment, cluster: Cluster, node: SimNode, consumers: RolloutConsumers, processes: TrialProcesses | null
  ) {
    const { code, events, random } = env
    const { database } = node.machine
    const tasks = new NodeTasks(env, cluster, node, () => node.isUp && node.machine.database === database)
    const context: LeaderContext = {
      database,
      leaderTerm: () => node.expiry?.leaderTime?.term ?? null,
      propose: (write) => tasks.propose(write),
      now: () => rolloutMillis(env),
      time: () => startMillis + rolloutMillis(env),
    }
    const isUnreachable = (): boolean => !env.faultsEnded && random.chance(0.05)
    const delayed = <Result>(result: Result): Promise<Result> => new Promise((resolve) => {
      events.after(cluster.network.delay(), () => tasks.run(() => resolve(result)))
    })
    const effects = new code.Effects(database)
    const members = async (_: string, scope: Scope): Promise<Members> => {
      const found = { now: rolloutMillis(env), members: consumers.members(database.catalog, scope), gaps: [] }
      if (processes === null) return found
      found.members.push(...processes.members(database.catalog, scope))
      if (!isUnreachable()) return await delayed(found)
      return await delayed({ ...found, members: found.members.filter(() => random.chance(0.5)), gaps })
    }
    const viewTrial = async ({ id, rollout }: ProposalRecord): Promise<TrialView> => {
      const { trial } = rollout!
      // The timestamps of writes are on the slow clock.
      const time = (): number => trial === undefined ? 0 : trial.startedAt + processes!.ageMsOf(trial.revision)
      return code.viewOf({ database, members, time }, '', await effects.of(id), { id, trial })
    }
    const driver = new code.RolloutDriver({
      ...context,
      listConsumers: (_, query) => delayed({
        counts: { failed: 0, rejected: 0, late: 0, silent: 0, current: 0 },
        incompleteSeconds: 0,
        ...isUnreachable() ? { consumers: [], unreachable: ['a node'] } : { consumers: consumers.list(database.catalog, query), unreachable: [] },
      }),
      judge: (_, query) => delayed(judge({
        ...consumers.facts(database.catalog, query),
        // Few rollouts reach their last write before the end of the faults.
        ...(query.isLeased === true ? isUnreachable() : random.chance(0.05)) && { processes: [], gaps },
      }, query)),
      members,
      viewTrial,
      checkHealth: () => delayed(isUnreachable() ? { result: 'unknown', reason: 'no response' } : { result: 'good' }),
      authorRefusal: () => null,
      describe: ({ code }) => code,
    })
    this.alarms = new code.RolloutAlarms({
      ...context, judge: async (_, query) => judge(consumers.facts(database.catalog, query), query),
    })
    this.delivery = new code.TrialDelivery(database, effects)
    this.#tasks = tasks
    this.#workers = [new code.ProposalKeeper(context), driver, this.alarms]
  }

  tick (): void {
    for (const worker of this.#workers) {
      this.#tasks.run(() => { worker.tick().catch((error) => this.#tasks.fail(error)) })
    }
  }
}

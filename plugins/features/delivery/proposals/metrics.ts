import { Gauge, type Registry } from 'prom-client'
import { isRolling, type ProposalRecord } from '../../../../model/proposal-record.ts'
import { gauge } from '../../../metrics/collectors.ts'
import type { LeaderContext } from './keeper.ts'

/** All nodes report the same values, so these metrics survive a change of the leader. */
export function proposalMetrics (registry: Registry, { database, time }: LeaderContext): void {
  const secondsSince = (timestamp: number): number => Math.max(0, Math.floor((time() - timestamp) / 1000))
  const active = (): ProposalRecord[] => [...database.proposals.active.values()]
  for (const [name, states] of [['proposals', ['open', 'outdated']], ['rollouts', ['running', 'paused']]] as const) {
    registry.registerMetric(new Gauge({
      name: `changewell_${name}`,
      help: `Number of ${name} that have not ended, by state`,
      labelNames: ['state'],
      registers: [],
      collect () {
        for (const state of states) this.set({ state }, active().filter((record) => record.state === state).length)
      },
    }))
  }
  gauge(registry, 'changewell_rollout_stalled_seconds', 'Longest time for which a rollout has made no progress', () => (
    Math.max(0, ...active().filter(isRolling).map((record) => secondsSince(progressTimeOf(record))))))
  gauge(registry, 'changewell_rollouts_recently_aborted', 'Rollouts that the cluster has aborted, or whose last write was bad, in the last 15 minutes', () => (
    [...database.proposals.byId.values()].filter((record) => (
      hasFailed(record) && secondsSince(record.updatedAt) < 15 * 60)).length))
  gauge(registry, 'changewell_frozen_tenants', 'Tenants with a freeze of their own', () => database.settings.freezes?.length ?? 0)
}

function hasFailed ({ state, events, rollout }: ProposalRecord): boolean {
  return (state === 'aborted' && events.at(-1)!.identity === undefined) || rollout?.outcome?.result === 'bad'
}

/** A stage that bakes stores its progress at intervals. */
function progressTimeOf ({ state, updatedAt, events }: ProposalRecord): number {
  return state === 'paused' ? events.at(-1)!.timestamp : updatedAt
}

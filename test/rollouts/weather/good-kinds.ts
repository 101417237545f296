/* Situations in which a good change must reach all instances. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumer } from '../../../model/consumer.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { GoodKind } from './kind.ts'
import type { Team } from './team.ts'

/** Replaces the instances by quarters, and the canary first. */
async function redeploy (team: Team, signal: NodeJS.Signals, order: 'start first' | 'stop first'): Promise<void> {
  const outdated = [...new Set([team.canary, ...team.web])]
  while (outdated.length > 0) {
    const batch = outdated.splice(0, Math.ceil(team.size / 4))
    if (order === 'start first') {
      await team.add(batch.length)
      // The time of a readiness probe.
      await sleep(3000)
    }
    await Promise.all(batch.map((slot) => slot.remove(signal)))
    if (order === 'stop first') await team.add(batch.length)
  }
}

export const goodKinds = {
  lostForGood: {
    name: 'if a killed canary does not return',
    // A smaller service has no instance to spare: see `lostForLong`.
    sizes: [3, 40],
    disturb: ({ canary }) => canary.remove('SIGKILL'),
  },
  lostForLong: {
    name: 'if a killed canary returns after the withdrawal',
    sizes: [1, 2],
    web: { restartMs: Infinity },
    retriesAt: [1, 2],
    async disturb (team, rollout) {
      const { canary } = team
      await canary.kill('SIGKILL')
      await team.follow(rollout, ({ pauseCause }) => pauseCause === 'recovering')
      await canary.start()
    },
  },
  scaleDown: {
    name: 'if a scale-down removes the canary',
    sizes: [2, 3, 40],
    retriesAt: [2],
    disturb ({ canary, web, size }) {
      const removed = [...new Set([canary, ...web.toReversed()])].slice(0, Math.ceil(size / 4))
      return Promise.all(removed.map((slot) => slot.remove('SIGTERM')))
    },
  },
  scaleToZero: {
    name: 'if another program is scaled to zero',
    sizes: [2],
    isShared: true,
    disturb: ({ services }) => Promise.all(services.get('api')!.map((slot) => slot.remove('SIGTERM'))),
  },
  outage: {
    name: 'after all instances were unready for a moment',
    sizes: [1, 3],
    web: { warmUpMs: 0 },
    async disturb (team) {
      const switchDatabase = (): void => { for (const { current } of team.web) current!.child.kill('SIGUSR2') }
      switchDatabase()
      await waitFor(async () => {
        const { consumers } = await team.site.read(`/tenants/${team.tenant}/consumers?descendants=true`)
        return consumers.every(({ readiness }: Consumer) => readiness!.state === 'unready')
      }, 'unready instances', 60)
      switchDatabase()
    },
  },
  slowStart: { name: 'to instances that need long to be ready', sizes: [3], web: { warmUpMs: 6000 } },
  recycledWorkers: {
    name: 'while workers are recycled',
    async prepare (team) {
      const lifeMsOf = (at: number): number => 12_000 + 4000 * at / team.size
      await Promise.all(Array.from({ length: team.size }, (_, at) => team.add(1, { life: { ms: lifeMsOf(at), end: 'exit' } })))
      await waitFor(() => team.web.every(({ lines }) => lines.length > 1), 'a restart of each worker', 90)
    },
  },
  redeploy: { name: 'during a redeploy with goodbyes', disturb: (team) => redeploy(team, 'SIGTERM', 'start first') },
  silentRedeploy: {
    name: 'during a redeploy without goodbyes',
    retriesAt: [1, 2],
    disturb: (team) => redeploy(team, 'SIGKILL', 'start first'),
  },
  recreation: { name: 'during a redeploy that kills first', disturb: (team) => redeploy(team, 'SIGKILL', 'stop first') },
  killedCanary: { name: 'if a killed canary returns', web: { restartMs: 2000 }, disturb: ({ canary }) => canary.kill('SIGKILL') },
  brokenBystander: {
    name: 'beside an instance that always crashes',
    async prepare (team) {
      // A healthy instance that starts between two crashes would look like the successor of the broken one.
      await team.add(team.size)
      const [broken] = await team.add(1, { life: { ms: 2000, end: 'crash' } })
      await waitFor(() => broken!.lines.length > 3, 'three crashes', 90)
    },
  },
  job: {
    name: 'beside a job',
    async prepare (team) {
      await team.add(team.size)
      const [job] = await team.add(1, { life: { ms: 1000, end: 'exit' }, restartMs: 4000 }, 'job')
      await waitFor(() => job!.lines.length > 2, 'two runs of the job', 90)
    },
  },
  tokenRotation: {
    name: 'during a token rotation',
    async disturb (team) {
      team.storeToken((await team.site.write('POST', `/tokens/${team.tenant}/rotate`, { overlapSeconds: 2 })).secret)
    },
  },
  sharedDefault: { name: 'to a default of three services', isShared: true },
  otherRollout: {
    name: 'beside a rollout of another key',
    sizes: [1, 2, 3],
    async disturb (team) {
      const { state } = await team.follow(await team.roll({ tenant: `${team.tenant}/web`, key: 'OTHER', data: 1 }))
      if (state !== 'applied') throw new Error(`the other rollout is ${state}`)
    },
  },
  flakyCheck: {
    name: 'if the health check fails once',
    sizes: [1, 2, 3],
    isChecked: true,
    async prepare (team) {
      const results = [true, false]
      team.site.monitors.set(`${team.tenant}/web`, () => results.shift() ?? true)
      await team.add(team.size)
    },
  },
  calm: { name: 'without any fault' },
} satisfies Record<string, GoodKind>

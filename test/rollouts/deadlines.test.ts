import t from 'tap'
import { stageWaitMs } from '../../model/verdict/watch.ts'
import { leaderContextOf } from '../../plugins/features/delivery/proposals/background.ts'
import { Budget } from '../../plugins/features/delivery/rollouts/budget.ts'
import type { RolloutContext } from '../../plugins/features/delivery/rollouts/context.ts'
import { RolloutRun } from '../../plugins/features/delivery/rollouts/run.ts'
import { stepWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'
import { Service } from './service.ts'

t.jobs = 6

const node = await startNode(t)
/** By the name of a ring: the next statuses of its check. The last one stays. */
const statuses = new Map<string, number[]>()
const url = await startEndpoint(t, (request, response) => {
  const next = statuses.get(decodeURIComponent(request.url!.slice(1))) ?? [502]
  response.writeHead(next.length > 1 ? next.shift()! : next[0]!).end()
})
const healthChecks = [{ name: 'errors', url: `${url}/{tenant}`, timeoutMs: 60_000 }]
await waitFor(async () => (await node.put('/cluster/settings', { healthChecks })).status === 200, 'the settings')

/** Stores a time in the record, as an earlier leader would have, and returns the reason of the abort. */
async function abortAtDeadline (service: Service): Promise<string> {
  await waitFor(async () => {
    const { state, rollout } = service.record
    const waitedMs = stageWaitMs - 500
    return (await node.app.raft.propose(stepWrite(service.record, { state, rollout: { ...rollout!, waitedMs } }))).ok
  }, 'the step')
  return (await service.event('aborted')).reason!
}

const waits: Record<string, [(service: Service) => Promise<unknown>, string]> = {
  'a consumer does not confirm': [async (service) => {
    await service.start({ seconds: 0 })
    await service.event('stage-started')
  }, 'still at revision'],
  'no ring has an instance': [async (service) => {
    for (const ring of [service.canary, service.early]) await service.report(ring, { stopped: true })
    await service.start({ seconds: 0 })
    await service.event('paused')
  }, 'no ring has an instance'],
  'the health check has no result': [async (service) => {
    await service.start({ seconds: 0, check: 'errors' })
    await service.confirm('canary')
    await service.event('paused')
  }, 'status 502'],
}

for (const [name, [reach, cause]] of Object.entries(waits)) {
  t.test(`takes the values back at the deadline if ${name}`, async (t) => {
    const service = await Service.create(node)
    await reach(service)
    t.match(await abortAtDeadline(service), new RegExp(`^no progress for 10 minutes: .*${cause}`))
    t.strictSame(await service.values(), { parent: 'old' })
  })
}

t.test('aborts a rollout that a person has paused a week ago', async (t) => {
  const service = await Service.baking(node)
  await service.post(`/rollouts/${service.id}/pause`)
  const budget = new Budget(leaderContextOf(node.app))
  const lookAfter = (days: number) => waitFor(() => new RolloutRun({
    ...leaderContextOf(node.app),
    judge: node.app.consumers.judge,
    authorRefusal: () => null,
    time: () => Date.now() + days * 86_400_000,
  } as unknown as RolloutContext, 0, budget, service.record).look(service.record).then(() => true, () => false), 'a look')
  await lookAfter(6)
  t.equal(service.record.state, 'paused')
  await lookAfter(7)
  t.equal((await service.event('aborted')).reason, 'the rollout was not resumed within 7 days')
})

t.test('passes although the health check fails once', async (t) => {
  const service = await Service.create(node)
  const next = [503, 200, 200]
  statuses.set(service.canary, next)
  await service.start({ seconds: 0, check: 'errors' })
  await service.confirm('canary')
  await service.event('stage-passed')
  t.equal(next.length, 1, 'the stage needs a good result')
})

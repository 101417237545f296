/* Workloads that cannot try a change, for now or at all. */
import tap, { test } from 'tap'
import { matches } from '../../support/matches.ts'
import { until } from '../support/commands.ts'
import { command, exitCodes, installStore, reasons, Team, type App } from '../support/controller.ts'

const store = await installStore()
const shop = await Team.install(store, 'shop')
tap.jobs = 5

function untilListed (app: App, check: (consumers: any[]) => boolean): Promise<void> {
  const path = `/tenants/${encodeURIComponent(app.tenant)}/consumers`
  return until(async () => check((await store.request('GET', path)).consumers), `the consumers of ${app.name}`)
}

function untilJob (app: App, label = app.workload): Promise<void> {
  return untilListed(app, (all) => all.every(({ job }) => job) && all.some(({ name }) => name === label))
}

/** Writes a value that crashes the program, and returns the rollout when it has paused. */
async function pausedRollout (app: App, ...protection: string[]): Promise<any> {
  await store.changewell('protect', app.tenant, '--stages', '5%:3s', ...protection)
  await store.changewell('put', app.collection, 'FAULT', '--text', 'crash')
  await until(async () => (await app.rollout()).state === 'paused', `the rollout of ${app.name} to pause`)
  return await store.request('GET', `/rollouts/${(await app.rollout()).id}`)
}

test('waits while a key is edited, and then catches the bad value', async (t) => {
  const app = await shop.deploy('edited')
  const edit = (GREETING: string | null): Promise<string> => (
    shop.kubectl('patch', 'configmap', app.name, '--patch', JSON.stringify({ data: { GREETING } })))
  await edit('edited')
  await untilListed(app, (all) => all.some(({ state }) => state === 'rejected'))
  const rollout = await pausedRollout(app)
  matches(t, rollout, { reason: /kubectl-patch also sets GREETING/, results: { programs: [{ name: app.name, result: 'blocked' }] } })
  t.strictSame(app.extraPodsEver, [])

  await edit(null)
  const result = await command(store, ['rollouts', 'wait', String(rollout.id)])
  t.comment(result.output)
  matches(t, result, { status: exitCodes.takenBack, output: reasons.crash })
  matches(t, await app.rollout(), { state: 'aborted', revision: undefined })
  t.strictSame((await app.configMap()).data, { GREETING: 'hello', FAULT: 'none' })
  t.equal(app.podsEver.length, 1, 'no pod is replaced')
})

/** By the name that the result has. */
const states: Record<string, (app: App) => Promise<void>> = {
  'deployment/empty': async (app) => {
    await shop.kubectl('scale', app.workload, '--replicas=0')
    await untilJob(app)
  },
  'deployment/paused': async (app) => {
    await shop.kubectl('rollout', 'pause', app.workload)
    await untilJob(app)
  },
  'replicaset/foreign': async (app) => {
    await shop.kubectl('delete', app.workload, '--cascade=foreground')
    await shop.apply({ ...app.manifests().workload[1], kind: 'ReplicaSet' })
    await untilJob(app, 'replicaset/foreign')
  },
  failing: async (app) => {
    const containers = [{ name: 'service', command: ['/bin/busybox', 'false'] }]
    await shop.kubectl('patch', app.workload, '--patch', JSON.stringify({ spec: { template: { spec: { containers } } } }))
    await untilListed(app, (all) => all.some(({ readiness }) => readiness?.state === 'unready'))
  },
}

for (const [name, enter] of Object.entries(states)) {
  test(`stores nothing with --require-trial, and names the reader: ${name}`, async (t) => {
    const app = await shop.deploy(name.split('/').at(-1)!)
    await enter(app)
    const path = `/rollouts/${(await pausedRollout(app, '--require-trial')).id}`
    // The rollout first waits for the recovery of pods that have only just failed.
    await until(async () => /requires a trial/.test((await store.request('GET', path)).reason), 'the protection to apply')
    const { results, reason, revision } = await store.request('GET', path)
    t.comment(reason, JSON.stringify(results))
    matches(t, results.programs.find((each: any) => each.name === name), { result: 'untried' })
    t.equal(revision, undefined)
    t.equal((await app.configMap()).data.FAULT, 'none')
  })
}

/* Others change the workload or its namespace during a trial. */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import tap, { test } from 'tap'
import { images } from '../harness/layout.ts'
import { helm, run, until } from '../support/commands.ts'
import {
  App, assertArrives, assertCaught, controllerChart, installStore, livesOf, shortTimeout, Team, type AppOptions,
} from '../support/controller.ts'
import { withRequests } from '../support/traffic.ts'

const newImage = images.busybox.replace(/:.*/, ':2')
await run('ctr', ['--namespace', 'k8s.io', 'images', 'tag', '--force', ...[images.busybox, newImage].map((name) => `docker.io/library/${name}`)])
const store = await installStore()
const shop = await Team.install(store, 'shop')
tap.jobs = 11

interface Disturbance {
  deploy?: (name: string, options: AppOptions) => Promise<App>
  act: (app: App) => Promise<unknown>
  podsCreated?: number
}

const disturbances: Record<string, Disturbance> = {
  'new-image': {
    act: async (app) => {
      await shop.kubectl('set', 'image', app.workload, `service=${newImage}`)
      await until(() => app.extraPodsEver.some(({ spec }) => spec!.containers[0]!.image === newImage), 'an extra pod with the new image')
    },
    podsCreated: 2,
  },
  'scale-down': { act: (app) => shop.kubectl('scale', app.workload, '--replicas=1') },
  'helm-upgrade': {
    deploy: async (name, options) => {
      const app = new App(shop, name, options)
      await app.createCollection()
      await helmUpgrade(app, images.busybox)
      await app.untilReported()
      return app
    },
    act: (app) => helmUpgrade(app, newImage),
    podsCreated: 2,
  },
  'controller-upgrade': {
    deploy: async (name, options) => await (await Team.install(store, name)).deploy(name, options),
    act: async ({ team }) => {
      const { uid } = team.controller.metadata
      await helm('upgrade', 'changewell-controller', controllerChart, '--namespace', team.name, '--reuse-values', '--set=resources.requests.cpu=20m')
      await until(() => ![undefined, uid].includes(team.controller?.metadata.uid), 'a new controller')
    },
  },
}

for (const [name, { deploy = shop.deploy.bind(shop), act, podsCreated = 0 }] of Object.entries(disturbances)) {
  test(`delivers a good value: ${name}`, async (t) => {
    const app = await deploy(`good-${name}`, { replicas: 2 })
    const during = async (): Promise<void> => {
      await app.untilBaking()
      await until(async () => await app.greeting() === 'welcome', 'the Service to use the extra pod')
      await act(app)
      t.equal((await app.rollout()).revision, undefined, 'the trial still runs')
    }
    const course = { stageSeconds: 30, during, podsCreated }
    const { failures } = await withRequests(app.url, () => assertArrives(t, app, course))
    t.strictSame(failures, [], 'no request fails')
  })

  test(`catches a bad value: ${name}`, async (t) => {
    const app = await deploy(`bad-${name}`, { replicas: 2, annotations: shortTimeout })
    const during = async (): Promise<void> => {
      await app.untilExtraPod()
      await act(app)
      t.not((await app.rollout()).state, 'aborted', 'the trial still runs')
    }
    const { failures } = await withRequests(app.url, () => assertCaught(t, app, 'unready', { during, podsCreated }))
    t.strictSame(failures, [], 'no request fails')
  })
}

test('restarts no pod for a helm upgrade after a delivered value', async (t) => {
  const app = await disturbances['helm-upgrade']!.deploy!('later-upgrade', {})
  await assertArrives(t, app)
  const [before, { generation }] = [livesOf(app.pods), (await shop.get(app.workload)).metadata]
  await helmUpgrade(app, images.busybox)
  t.equal((await shop.get(app.workload)).metadata.generation, generation, 'the Deployment stays')
  t.strictSame((await app.configMap()).data, { GREETING: 'welcome', FAULT: 'none' })
  t.strictSame(livesOf(app.pods), before)
})

test('restores the keys that a client-side apply deletes, and restarts no pod', async (t) => {
  const app = new App(shop, 'client-side')
  const { data: [configMap], workload } = app.manifests()
  const data = { GREETING: 'hello', FAULT: 'none' }
  await app.createCollection()
  await shop.apply({ ...configMap, data }, ...workload)
  await app.untilReported()
  const before = livesOf(app.podsEver)
  await shop.apply(configMap!)
  await until(async () => (await app.configMap()).data !== undefined, 'the keys to return')
  await app.untilReported()
  t.strictSame((await app.configMap()).data, data)
  t.equal((await shop.get(app.workload)).metadata.generation, 1, 'the Deployment stays')
  t.strictSame(livesOf(app.podsEver), before)
  await assertArrives(t, app)
})

test('pauses while a quota refuses the extra pod, and continues without it', async (t) => {
  const team = await Team.install(store, 'limited')
  const app = await team.deploy('limited', { annotations: shortTimeout })
  await team.kubectl('create', 'quota', 'pods', '--hard=pods=2')
  await until(async () => (await team.get('quota', 'pods')).status.used?.pods === '2', 'the quota to count the pods')
  const during = async (): Promise<void> => {
    await until(async () => ![undefined, 'running'].includes((await app.rollout())?.state), 'the rollout to pause')
    const { state, reason } = await app.rollout()
    t.equal(state, 'paused')
    t.match(reason, /exceeded quota/)
    t.match(await team.warnings(app.name), /exceeded quota/, 'an event has the reason')
    t.strictSame(app.extraPodsEver, [])
    t.equal((await app.configMap()).data.GREETING, 'hello')
    await team.kubectl('delete', 'quota', 'pods')
  }
  await assertArrives(t, app, { during })
  t.equal(app.extraPodsEver.length, 1, 'the extra pod has tried the value')
})

/** Installs or upgrades the manifests of the workload as a Helm release. */
async function helmUpgrade (app: App, image: string): Promise<void> {
  const chart = mkdtempSync(join(tmpdir(), 'chart-'))
  mkdirSync(join(chart, 'templates'))
  writeFileSync(join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: service\nversion: 1.0.0\n')
  for (const [index, manifest] of Object.values(app.manifests()).flat().entries()) {
    writeFileSync(join(chart, `templates/${index}.yaml`), JSON.stringify(manifest).replace(images.busybox, image))
  }
  await helm('upgrade', '--install', app.name, chart, '--namespace', app.team.name)
}

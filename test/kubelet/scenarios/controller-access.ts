/* Values that a workload must not get, or must not lose. */
import { join } from 'node:path'
import tap, { test } from 'tap'
import { containing, matches } from '../../support/matches.ts'
import { until } from '../support/commands.ts'
import { App, command, exitCodes, installStore, livesOf, Team, type Result } from '../support/controller.ts'

const store = await installStore()
const shop = await Team.install(store, 'shop', async (team) => {
  await store.changewell('recipients', 'create', team.tenant, 'controller', '--private-key-file', 'private.key')
  await team.kubectl('create', 'secret', 'generic', 'controller-key', `--from-file=${join(store.folder, 'private.key')}`)
  return ['--set=secrets.keySecret=controller-key']
})
tap.jobs = 6

const untilWarning = (name: string, pattern: RegExp): Promise<void> => (
  until(async () => pattern.test(await shop.warnings(name)), `a warning about ${name} that matches ${pattern}`, 90))

const seal = (app: App, key: string, value: string, ...options: string[]): Promise<Result> => (
  command(store, ['put', app.collection, key, '--seal', '--wait', '2m', ...options], value))

test('writes nothing from a tenant that the namespace may not read', async (t) => {
  await store.changewell('collections', 'create', 'acme/bank/env', '--parents')
  await store.changewell('put', 'acme/bank/env', 'IBAN', '--text', 'DE02')
  const metadata = { name: 'foreign', annotations: { 'changewell.io/collection': 'acme/bank/env' } }
  await shop.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { OWN: 'stays' } })
  const before = await shop.get('configmap', 'foreign')
  await t.resolves(untilWarning('foreign', /read.*acme\/bank/), 'an event says why')
  t.comment(await shop.warnings('foreign'))
  t.match(await shop.log(), /read.*acme\/bank/)
  t.strictSame(await shop.get('configmap', 'foreign'), before)

  const account = 'user:kubernetes:system:serviceaccount:shop:changewell-controller'
  await store.changewell('rules', 'set', account, '--read', shop.tenant, '--read', 'acme/bank')
  await t.resolves(until(async () => (await shop.get('configmap', 'foreign')).data.IBAN === 'DE02', 'the value'), 'the right suffices')
})

for (const [what, remove] of Object.entries({
  collection: (app: App) => ['collections', 'delete', app.collection, '--yes'],
  tenant: (app: App) => ['tenants', 'delete', app.tenant, '--yes'],
})) {
  test(`keeps the ConfigMap and starts new pods after the deletion of the ${what}`, async (t) => {
    const app = await shop.deploy(`deleted-${what}`, { source: 'keys' })
    const [configMap, before] = [await app.configMap(), livesOf(app.pods)]
    await store.changewell(...remove(app))
    await t.resolves(untilWarning(app.name, /does not exist/), 'an event says why')
    t.comment(await shop.warnings(app.name))
    await shop.kubectl('scale', app.workload, '--replicas=2')
    await shop.settled(app.workload)
    t.strictSame(await app.greetings(), ['hello', 'hello'])
    t.strictSame(await app.configMap(), configMap, 'the ConfigMap stays')
    t.strictSame(livesOf(app.pods).filter((life) => before.includes(life)), before, 'the first pod stays')
  })
}

test('rejects a rollout that deletes the collection, or a key that the pods require', async (t) => {
  const app = await shop.deploy('needed', { source: 'keys' })
  const [configMap, before] = [await app.configMap(), livesOf(app.podsEver)]
  const stages = ['--stages', '5%:3s']
  const id = await store.changewell('collections', 'delete', app.collection, '--yes', ...stages)
  matches(t, await command(store, ['rollouts', 'wait', id]), { status: exitCodes.takenBack, output: /does not exist/ })
  await app.untilReported()
  const removal = await command(store, ['rm', app.collection, 'GREETING', ...stages, '--wait', '2m'])
  matches(t, removal, { status: exitCodes.takenBack, output: /cannot start without the key "GREETING"/ })
  t.strictSame(await app.configMap(), configMap, 'the ConfigMap stays')
  t.strictSame(livesOf(app.podsEver), before, 'the pod stays')
})

test('keeps a sealed value out of a ConfigMap, and says so', async (t) => {
  const app = await shop.deploy('no-secret')
  t.comment((await seal(app, 'PASSWORD', 'swordfish')).output)
  await t.resolves(untilWarning(app.name, /PASSWORD/), 'an event names the key')
  t.strictSame((await app.configMap()).data, { GREETING: 'hello', FAULT: 'none' })
})

test('gives a sealed value only to a Secret, even if the program prints it', async (t) => {
  const [good, bad] = ['hunter2', 'crash-tiger7']
  const app = await shop.deploy('sealed', { hasSecret: true })
  const texts: Record<string, string> = {}
  const secretData = async (key: string): Promise<string> => atob((await shop.get('secret', app.name)).data[key])

  const [applied] = await Promise.all([
    seal(app, 'GREETING', good, '--stages', '5%:5s'),
    app.untilExtraPod().then(async () => { texts['the copies'] = await shop.kubectl('get', 'configmaps,pods', '--output=json') }),
  ])
  t.comment(applied.output)
  t.equal(applied.status, exitCodes.applied)
  t.equal(await secretData('GREETING'), good, 'the Secret has the opened value')
  t.strictSame(await app.greetings(), [good], 'the pod has the opened value')
  t.strictSame((await app.configMap()).data, { FAULT: 'none' }, 'the ConfigMap lacks the key')
  await app.untilClean()

  const caught = await seal(app, 'FAULT', bad, '--stages', '5%:5s')
  t.comment(caught.output)
  matches(t, caught, { status: exitCodes.takenBack, output: /exited with code 3/ })
  await t.resolves(app.untilClean(), 'no extra pod or copy stays')
  t.match(JSON.stringify(app.extraPodsEver), containing(bad), 'Kubernetes has the value in the termination message')
  t.equal(await secretData('FAULT'), 'none')

  Object.assign(texts, {
    'the output of the command': applied.output + caught.output,
    'the events': await shop.kubectl('get', 'events', '--output=json'),
    'the other objects': await shop.kubectl('get', 'configmaps,deployments,replicasets,leases', '--output=json'),
    'the log of the controller': await shop.log(),
    'the log of the node': await store.kubectl('logs', 'changewell-0'),
    'the reports': await store.changewell('consumers', app.tenant, '--json'),
    'the rollout': await store.changewell('rollouts', 'show', String((await app.rollout()).id), '--json'),
  })
  const forms = [good, bad].flatMap((value) => [value, btoa(value).replace(/=+$/, '')])
  for (const [place, text] of Object.entries(texts)) t.strictSame(forms.filter((form) => text.includes(form)), [], `no secret in ${place}`)
})

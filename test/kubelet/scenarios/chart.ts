/* Tests the parts of the chart that need a real cluster: `lookup`, immutable fields and `--wait`. */
import { join } from 'node:path'
import { test } from 'tap'
import { helm, until } from '../support/commands.ts'
import { chart, Installation } from '../support/installation.ts'
import { Namespace } from '../support/namespace.ts'
import { checkOut, releases } from '../../deploy/releases.ts'

/** Most tests need only the objects, so their pods fit on no machine. */
const withoutPods = '--set=nodeSelector.machine=none,tls.peers.enabled=false'

const jobsIn = (namespace: Namespace): Promise<string> => namespace.kubectl('get', 'jobs', '--output=name')

test('ends an installation with backups and --wait, on storage that waits for its first pod', async (t) => {
  const store = await Installation.install('backup', { replicas: 1, 'backup.enabled': true }, ['--wait', '--wait-for-jobs'])
  t.equal((await store.get('pvc', 'changewell-backup')).status.phase, 'Bound')
  t.match(await jobsIn(store), '-bind-')
  await store.upgrade({ 'backup.resources.limits.memory': '2Gi' })
  t.notMatch(await jobsIn(store), '-bind-', 'an upgrade does not mount a bound claim again')
})

test('replaces the Job if its values change before the claim is bound', async (t) => {
  const store = new Installation('pending')
  await helm('install', 'changewell', chart, '--namespace=pending', '--create-namespace', withoutPods, '--set=backup.enabled=true')
  const before = await jobsIn(store)
  await store.upgrade({ 'runAs.user': 2000 })
  t.match(await jobsIn(store), /^\S+-bind-\w+$/)
  t.not(await jobsIn(store), before)
})

test('binds the claim and accepts other values if a tool applies the rendered chart', async (t) => {
  const namespace = await Namespace.create('rendered')
  for (const user of [2000, 2000, 3000]) {
    const values = `--set=replicas=0,backup.enabled=true,runAs.user=${user}`
    await namespace.apply(await helm('template', 'changewell', chart, '--namespace=rendered', values))
    await namespace.kubectl('wait', 'jobs', '--all', '--for=condition=Complete', '--timeout=3m')
  }
  t.equal((await namespace.get('pvc', 'changewell-backup')).status.phase, 'Bound')
})

test('upgrades from each earlier chart with --reuse-values', async (t) => {
  for (const release of releases) {
    const old = join(checkOut(t, release), 'deploy/helm/changewell')
    await helm('install', 'changewell', old, `--namespace=from-${release}`, '--create-namespace', withoutPods)
    t.notMatch(await new Installation(`from-${release}`).upgrade({}), /WARNING|member remove/, release)
  }
})

const store = new Installation('notes')
const dryRun = (values: string): Promise<string> => (
  helm('upgrade', 'changewell', chart, '--namespace=notes', '--reuse-values', '--dry-run=server', `--set=${values}`)
    .then((output) => output.split('\nNOTES:\n')[1]!))

test('warns in a dry run if half of the pods would go', async (t) => {
  const installed = await helm('install', 'changewell', chart, '--namespace=notes', '--create-namespace', withoutPods, '--set=replicas=6')
  t.notMatch(installed, /member remove|existing volume/)
  const notes = await dryRun('replicas=3')
  t.match(notes, 'WARNING: Going from 6 pods to 3 loses the majority')
  t.match(notes, 'member remove changewell-5 changewell-4 changewell-3 --url')
  t.match(await dryRun('replicas=4'), /Going from 6 pods to 4 keeps the majority.* member remove changewell-5 changewell-4 --url/s)
  for (const replicas of [0, 7]) t.notMatch(await dryRun(`replicas=${replicas}`), /WARNING|member remove|delete/)
})

test('prints the warning in the upgrade too, but only once', async (t) => {
  await until(async () => (await store.get('pvc')).items.length === 6, 'the claims')
  const notes = await store.upgrade({ replicas: 3 })
  t.match(notes, 'WARNING: Going from 6 pods to 3 ')
  t.match(notes, 'delete pvc data-changewell-5 data-changewell-4 data-changewell-3\n')
  t.equal((await store.get('statefulset/changewell')).spec.replicas, 3)
  t.notMatch(await store.upgrade({}), 'WARNING')
})

test('names the new pods that have an old claim', async (t) => {
  const notes = await dryRun('replicas=7')
  t.strictSame(notes.match(/delete pvc.*/g), [3, 4, 5].map((number) => `delete pvc/data-changewell-${number} pod/changewell-${number}`))
})

test('explains a change of storage.size, and accepts the same size in another unit', async (t) => {
  await t.rejects(store.upgrade({ 'storage.size': '20Gi' }), /has 10Gi.* docs\/operating\/kubernetes\.md#enlarge-the-volumes/)
  for (const size of ['10240Mi', '10485760Ki']) await t.resolves(store.upgrade({ 'storage.size': size }), size)
})

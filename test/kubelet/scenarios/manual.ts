/* Runs the commands of docs/operating/kubernetes.md, in the order of the page. */
import { test, type Test } from 'tap'
import { kubectl, until } from '../support/commands.ts'
import { Installation, oneMachine } from '../support/installation.ts'
import { membersOf, voters } from '../support/members.ts'
import { Namespace } from '../support/namespace.ts'
import { Page } from '../support/page.ts'
import { send } from '../support/send.ts'
import { matches } from '../../support/matches.ts'

const notRun = {
  'Kubernetes 1': 'the harness builds the same Dockerfile, and has no registry',
  'Choose the user and group 1': 'test/deploy/user.test.ts applies these patches',
  'Scrape metrics 1': 'test/deploy/monitoring.test.ts runs this command',
  'Schedule backups 2': 'this query needs kube-state-metrics',
}

const page = new Page('docs/operating/kubernetes.md')
const store = new Installation('config')
const keys = '/tenants/acme/collections/notes/keys'

const write = (key: string): Promise<unknown> => store.request('PUT', `${keys}/${key}`, { data: 1 })
const clusterId = async (): Promise<string> => (await store.get('lease', 'changewell')).spec.holderIdentity

async function assertNewCluster (t: Test, oldId: string, expectedKeys: string[]): Promise<void> {
  await store.ready()
  t.not(await clusterId(), oldId)
  await until(async () => (await membersOf(store)).every(({ state }) => state === 'voter'), 'all members to vote')
  matches(t, await membersOf(store), voters(3))
  matches(t, (await store.request('GET', keys)).keys, expectedKeys.map((key) => ({ key })))
}

test('installs with kustomize', async (t) => {
  const affinity = '{ "op": "remove", "path": "/spec/template/spec/affinity" }'
  await page.run('Install with kustomize 1', (block) => block
    .replace(/\bconfig\b/g, 'kustomized')
    .replace('images:', `patches: [{ target: { kind: StatefulSet }, patch: '[${affinity}]' }]\nimages:`))
  const kustomized = new Installation('kustomized')
  await kustomized.ready()
  const { members } = await kustomized.request('GET', '/cluster/members')
  t.strictSame(members.map(({ apiAddress }: { apiAddress: string }) => apiAddress).sort(),
    [0, 1, 2].map((number) => `changewell-${number}.changewell-peers.kustomized.svc:9000`))
  await page.shell('kubectl delete -k my-cluster --wait=false; rm -r certs')
})

test('installs with Helm, and with the commands that Helm prints', async (t) => {
  const values = Object.entries(oneMachine).map((value) => `--set ${value.join('=')}`).join(' ')
  const notes = await page.run('Install with Helm 1', (block) => block.replace('--set tls.certManager.enabled=true', values))
  await page.shell(/^ {2}changewell certs .*?\n\n/ms.exec(notes)![0])
  t.match(await page.run('Check the cluster 1'), /changewell-2/)
  await store.ready()
  await store.request('POST', '/tenants', { name: 'acme' })
  await store.request('POST', '/tenants', { name: 'acme/production' })
  await store.request('POST', '/tenants/acme/collections', { name: 'notes' })
  await write('before-backup')
})

test('lets a pod log in with its ServiceAccount', async (t) => {
  await page.run('Let pods log in 1')
  store.token = await page.shell('echo "$CHANGEWELL_TOKEN"')
  const shop = await Namespace.create('shop')
  await shop.kubectl('create', 'serviceaccount', 'web')
  const readWith = async (audience: string, tenant: string): Promise<string> => {
    const token = await shop.kubectl('create', 'token', 'web', `--audience=${audience}`)
    return await send(`${store.url}/tenants/${encodeURIComponent(tenant)}`, { token })
  }
  t.match(await readWith('changewell', 'acme/production'), '"acme/production"')
  await t.rejects(readWith('changewell', 'acme'), /^403 /)
  await t.rejects(readWith('other', 'acme/production'), /^401 /)
})

test('enables backups, and runs the first one', async (t) => {
  // A scheduled backup must not add the later write.
  await page.run('Schedule backups 1', (block) => block.replace('upgrade ', "upgrade --set backup.schedule='0 0 30 2 *' "))
  t.match(await store.kubectl('logs', 'job/first-backup'), /^Saved \d+ changes/)
  await write('after-backup')
})

test('adds and removes nodes', async (t) => {
  await page.run('Add and remove nodes 1')
  await store.ready()
  matches(t, await membersOf(store), voters(3))
})

test('enlarges the claims without a restart', async (t) => {
  const podIds = async (): Promise<string[]> => (await store.nodes()).map(({ metadata }) => metadata.uid)
  const before = await podIds()
  // No driver resizes a local volume, so only the requests change.
  await kubectl('patch', 'storageclass', 'local', '--patch={"allowVolumeExpansion":true}')
  await page.run('Enlarge the volumes 1')
  await store.ready()
  const { items } = await store.get('pvc', '--selector=app.kubernetes.io/name=changewell')
  const claims = [...items, ...(await store.get('statefulset/changewell')).spec.volumeClaimTemplates]
  t.strictSame(claims.map(({ spec }) => spec.resources.requests.storage), ['20Gi', '20Gi', '20Gi', '20Gi'])
  t.strictSame(await podIds(), before)
})

test('restores the file of the CronJob', async (t) => {
  const oldId = await clusterId()
  for (const name of ['Open a volume 1', 'Restore a backup 1', 'Restore a backup 2', 'Start the new cluster 1']) await page.run(name)
  await assertNewCluster(t, oldId, ['before-backup'])
})

test('recovers from the last volume', async (t) => {
  const oldId = await clusterId()
  await write('since-restore')
  await send(`http://changewell-2.changewell-peers.config.svc:9000${keys}/since-restore?consistency=linearizable`, { token: store.token })
  for (const name of ['Recover from a lost majority 1', 'Recover from a lost majority 2', 'Start the new cluster 1']) await page.run(name)
  await assertNewCluster(t, oldId, ['before-backup', 'since-restore'])
})

test('has run each block that has no reason against it', async (t) => {
  t.strictSame(page.unused, Object.keys(notRun))
})

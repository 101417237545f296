/* Applies the files in deploy/delivery as they are, except for the image of nginx. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { images } from '../harness/layout.ts'
import { run, until } from '../support/commands.ts'
import { Installation } from '../support/installation.ts'
import { Namespace, restartsOf } from '../support/namespace.ts'
import { send } from '../support/send.ts'
import { matches } from '../../support/matches.ts'
import { project } from '../../support/project.ts'

const tenant = 'acme/production'
const store = await Installation.install('config', { replicas: 1, 'auth.serviceAccounts.enabled': true })
await store.enableAuthentication()
for (const name of ['acme', tenant]) await store.request('POST', '/tenants', { name })
const shop = await Namespace.create('shop')

const server = (directives: string): string => `server { listen 8080; ${directives} }`

/** Creates a collection with one key, runs the command in the first lines of the file, and applies the file. */
async function deploy (file: string, collection: string, key: string, value: string): Promise<void> {
  await store.changewell('collections', 'create', `${tenant}/${collection}`)
  await store.changewell('put', '--text', `${tenant}/${collection}`, key, value)
  const text = readFileSync(join(project, 'deploy/delivery', file), 'utf8')
  await run('sh', ['-c', /^# +(changewell rules .*)$/m.exec(text)![1]!], store.commandOptions)
  await shop.apply(text.replace(/nginxinc\/\S+/, images.nginx))
}

/** Waits until three pods answer with this text, and have reported that. */
async function untilAllAnswer (name: string, text: string): Promise<void> {
  await shop.settled(`deployment/${name}`)
  await until(async () => {
    const pods = await shop.pods(`app=${name}`)
    const answers = await Promise.all(pods.map(({ status }) => send(`http://${status.podIP}:8080`).catch(() => '')))
    const { consumers } = await store.request('GET', `/tenants/${encodeURIComponent(tenant)}/consumers`)
    const ready = consumers.filter((consumer: any) => consumer.name === name && consumer.state === 'current' && consumer.readiness?.state === 'ready')
    return answers.every((answer) => answer === text) && ready.length === 3
  }, `the pods of ${name} to answer "${text}"`)
}

async function startRollout (collection: string, key: string, value: string): Promise<string> {
  return await store.changewell('put', '--text', `${tenant}/${collection}`, key, value, '--stages', '5%:5s')
}

async function assertAborts (t: Test, id: string, reason: RegExp): Promise<void> {
  const { status, stdout, stderr } = await store.tryChangewell('rollouts', 'wait', id, '--timeout', '3m')
  matches(t, { status, output: stdout + stderr }, { status: 4, output: reason }, 'aborts the rollout')
}

test('sync-job.yaml: the Job reads its file, and ends', async (t) => {
  await deploy('sync-job.yaml', 'config', 'format', 'pdf')
  await shop.kubectl('wait', 'job/report', '--for=condition=Complete', '--timeout=3m')
  t.strictSame(JSON.parse(await shop.kubectl('logs', 'job/report', '--container=report')), { format: 'pdf' })
})

test('run-deployment.yaml: serves its value, and stops a value with which it is not ready', async (t) => {
  await deploy('run-deployment.yaml', 'env', 'GREETING', 'hello')
  await untilAllAnswer('web', 'hello')
  await assertAborts(t, await startRollout('env', 'GREETING', ''), /503/)
  await untilAllAnswer('web', 'hello')
  t.equal(await send('http://web.shop.svc:8080'), 'hello')
  await shop.kubectl('delete', 'deployment/web')
})

test('sync-deployment.yaml: rolls out a good file without a restart', async (t) => {
  await deploy('sync-deployment.yaml', 'nginx', 'default.conf', server('return 200 first;'))
  await untilAllAnswer('nginx', 'first')
  await store.changewell('rollouts', 'wait', await startRollout('nginx', 'default.conf', server('return 200 second;')), '--timeout', '3m')
  await untilAllAnswer('nginx', 'second')
  t.equal(await send('http://nginx.shop.svc:8080'), 'second')
  t.strictSame((await shop.pods('app=nginx')).map(restartsOf), [0, 0, 0])
})

test('sync-deployment.yaml: stops a file that nginx refuses to load', async (t) => {
  await assertAborts(t, await startRollout('nginx', 'default.conf', 'nonsense;'), /--exec failed/)
  await untilAllAnswer('nginx', 'second')
})

test('sync-deployment.yaml: stops a file with which only nginx fails', async (t) => {
  await assertAborts(t, await startRollout('nginx', 'default.conf', server('return 500;')), /500/)
  await untilAllAnswer('nginx', 'second')
})

test('sync-deployment.yaml: stops a file that crashes nginx, and nginx returns', async (t) => {
  // An invalid file ends nginx only at its start.
  const pods = await shop.pods('app=nginx')
  const id = await startRollout('nginx', 'default.conf', 'nonsense;')
  const stopIfInvalid = 'grep -q nonsense /etc/nginx/conf.d/default.conf && kill "$(cat /tmp/nginx.pid)"'
  await until(() => Promise.any(pods.map(({ metadata }) => (
    shop.kubectl('exec', metadata.name, '--container=sync', '--', 'sh', '-c', stopIfInvalid)))).then(() => true, () => false), 'the trial')
  await assertAborts(t, id, /--exec failed|connection refused/)
  await untilAllAnswer('nginx', 'second')
  t.equal((await shop.pods('app=nginx')).filter((pod) => restartsOf(pod) > 0).length, 1, 'only one pod has crashed')
})

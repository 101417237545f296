/* The verdict with real replicas in real processes, which a supervisor starts again. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import t, { type Test } from 'tap'
import { run, start } from '../app/command.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

// The tests mostly wait.
t.jobs = 5

const config = 'acme/production/config'
const service = join(tempDir(t), 'service.mjs')
const contents = `
import { openReplica } from './clients/node/src/index.ts'

const [url, instance] = process.argv.slice(2)
const replica = await openReplica({ url, tenant: 'acme/production', consumer: { name: 'web', instance } })
let timer
function use () {
  clearTimeout(timer)
  if (replica.collection('config').get('mode') === 'crash') timer = setTimeout(() => process.exit(1), 2000)
}
use()
replica.on('change', use)
setInterval(() => {}, 1000)`
buildSync({ stdin: { contents, resolveDir: project }, bundle: true, platform: 'node', format: 'esm', outfile: service })

/** Runs an instance, and restarts it after a crash. */
function supervise (t: Test, url: string, instance: string) {
  const state = { child: null as unknown as ChildProcess, crashes: 0, isWanted: true }
  const launch = () => {
    state.child = spawn(process.execPath, [service, url, instance], { stdio: 'ignore' }).on('exit', (code) => {
      if (code !== 1 || !state.isWanted) return
      state.crashes++
      launch()
    })
  }
  launch()
  t.teardown(() => {
    state.isWanted = false
    state.child.kill('SIGKILL')
  })
  return state
}

async function startSite (t: Test, count: number) {
  const site = await Site.start(t)
  await site.write({ mode: 'old' })
  const instances = Array.from({ length: count }, (_, at) => supervise(t, site.node.url, `web-${at + 1}`))
  await waitFor(async () => (await site.consumers()).length === count, 'the instances')
  const put = (value: string, ...options: string[]) => (
    site.start(['put', config, 'mode', JSON.stringify(value), '--wait', '60s', '--revert-on-failure', ...options]))
  return { site, instances, put }
}

t.test('undoes a value with which instances confirm, crash and restart under their names', async (t) => {
  const { site, put } = await startSite(t, 2)
  for (const attempt of ['first', 'second']) {
    const { ended } = put('crash', '--bake', '1h')
    matches(t, await ended, { code: 1, stderr: /did not stay up .*web-\d.*The write was undone/s }, attempt)
    const revision = await site.node.revision()
    await waitFor(async () => (await site.consumers()).every((each) => each.revision === revision), 'the recovery')
  }
})

t.test('passes although one of three instances is killed, unless it is strict', async (t) => {
  const { site, instances, put } = await startSite(t, 3)
  const tolerant = put('new', '--bake', '15s')
  const strict = site.start(['put', config, 'other', '1', '--wait', '60s', '--bake', '1h', '--strict'])
  await waitFor(() => [tolerant, strict].every(({ output }) => output.stderr.includes('Watching')), 'the confirmation')
  instances[2]!.child.kill('SIGKILL')
  matches(t, await tolerant.ended, { code: 0, stderr: containing('2 of 3 instances run with it; web-3 has left.') })
  matches(t, await strict.ended, { code: 1, stderr: containing('1 consumer fell silent') })
})

t.test('keeps the repair of an outage although the command fails', async (t) => {
  const { site, instances, put } = await startSite(t, 2)
  await site.write({ mode: 'crash' })
  await waitFor(() => instances.every(({ crashes }) => crashes >= 3), 'the crash loop', 90)
  const { code, stderr } = await put('repaired', '--min-consumers', '3', '--wait', '10s').ended
  t.equal(code, 1)
  t.match(stderr, 'Nothing was undone.')
})

t.test('delivers with two nodes of three, but not to a program whose only node is frozen', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  const [, frozen] = await cluster.followers()
  const changes = ['acme', 'acme/production', 'other'].flatMap((tenant) => [
    { type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' },
  ])
  await leader.call('POST', '/imports', { changes })
  supervise(t, leader.url, 'web-1')
  await waitFor(async () => (await frozen!.call('POST', '/tenants/other/consumers', { name: 'stuck', revision: 6 })).status === 200, 'a report')
  await waitFor(async () => ((await leader.call('GET', '/consumers')).body.consumers as unknown[]).length === 2, 'both programs')
  frozen!.process.child.kill('SIGSTOP')
  const put = (tenant: string) => ['put', `${tenant}/config`, 'mode', '1', '--wait', '5s', '--url', leader.url]
  const stuck = start(t, put('other'))
  matches(t, await run(t, put('acme/production')), { code: 0, stderr: containing('1 of 1 instance runs with it.') })
  matches(t, await stuck.ended, { code: 1, stderr: containing('0 of 1 instance runs with it; stuck cannot be reached.') })
})

t.test('repeats an import with --wait after a killed instance of run was replaced', async (t) => {
  const site = await Site.start(t)
  const revision = await site.write({ WORKERS: 4 })
  const pod = (cache: string, seconds: number) => (
    site.start(['run', config, '--name', 'web', '--cache', join(site.folder, cache), '--', 'sh', '-c', `sleep ${seconds}; exit 1`]))
  await once(pod('first', 3).child, 'exit')
  matches(t, await site.settled(revision), { state: 'failed' })
  pod('second', 100)
  await waitFor(async () => (await site.consumers()).some(({ state }) => state === 'current'), 'the new pod')
  const file = join(site.folder, 'env.json')
  writeFileSync(file, '{"WORKERS":8}')
  for (const attempt of ['first', 'second']) matches(t, await site.run(['import', file, config, '--wait', '60s']), { code: 0 }, attempt)
})

import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Subscription } from '../../cli/commands/agent/controller/subscription.ts'
import { languages, type Language } from '../../clients/contract/languages.ts'
import { allHave, startPrograms, type Program } from '../../clients/contract/programs.ts'
import { start } from '../app/command.ts'
import { previousBuild } from '../prepare/releases.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const { folder } = previousBuild

/** The previous release builds its own adapters. */
function previousLibrary ({ name, missing }: Language): Language {
  const script = `import { languages } from './clients/contract/languages.ts'
    console.log(JSON.stringify(languages.find(({ name }) => name === '${name}').command({})))`
  const args = ['--import=tsx', '--input-type=module', '--eval', script]
  const command = missing ? [] : JSON.parse(execFileSync(process.execPath, args, { cwd: folder, encoding: 'utf8' }))
  return { name: `previous ${name}`, missing, command: () => ['env', '-C', folder, ...command] }
}

function watchers (t: Test, url: string): Program[] {
  const previous = { program: [process.execPath, join(folder, 'dist/app/main.js')] as [string, string], cwd: folder }
  return Object.entries({ watch: undefined, 'previous watch': previous }).map(([name, installation]) => {
    const { output } = start(t, ['watch', 't/c'], { CHANGEWELL_URL: url }, installation)
    return { name, log: () => output.stderr, has: async (colour) => output.stdout.includes(colour) }
  })
}

function controller (t: Test, url: string[]): Program {
  const consumer = { id: randomUUID(), role: 'job' as const, tenant: 't', collections: ['c'], name: 'web', instance: 'web' }
  const subscription = new Subscription(consumer, 0, { connection: { url }, keys: [], onChange: () => {} })
  t.teardown(() => subscription.leave())
  const valueOf = async () => (await subscription.read()).tried?.get('c')?.values.get('COLOUR')?.text
  return { name: 'controller', log: () => '', has: async (colour) => await valueOf() === colour }
}

async function sumOf (nodes: ClusterNode[], metric: RegExp): Promise<number> {
  const texts = await Promise.all(nodes.map(async ({ url }) => await (await fetch(`${url}/metrics`)).text()))
  return [...texts.join('\n').matchAll(metric)].reduce((sum, [, value]) => sum + Number(value), 0)
}

const streamsOf = (...nodes: ClusterNode[]) => sumOf(nodes, /^changewell_feed_streams (\d+)/gm)

void t.test('the readers of this release and the previous one leave a sick node', { skip: previousBuild.missing }, async (t) => {
  // A later build would block the proxies between the nodes, which run in this process.
  for (const { missing, command } of languages) if (!missing) command({})
  const previous = languages.map(previousLibrary)
  const cluster = await Cluster.start(t, 3)
  const { nodes } = cluster
  const urls = nodes.map(({ url }) => url)
  await createCollection(nodes[0]!)
  await nodes[0]!.set('COLOUR', 'first')
  const programs = [...watchers(t, urls.join()), controller(t, urls), ...await startPrograms(t, urls.join(), previous)]
  const replicas = programs.flatMap(({ replica }) => replica ?? [])
  const allAre = async (state: string) => (
    (await Promise.all(replicas.map((replica) => replica.status()))).every((status) => status.state === state))
  const streams = () => streamsOf(...nodes)
  t.teardown(() => { if (!t.passing()) console.error(programs.map(({ name, log }) => `${name}: ${log()}`).join('\n')) })
  await waitFor(async () => await streams() === programs.length, 'all streams', 60)

  // Readers choose their node at random, so each node takes a turn.
  for (const [at, node] of nodes.entries()) {
    const other = nodes[(at + 1) % 3]!
    await t.test(`when node ${at} is cut off`, async (t) => {
      cluster.isolate(node)
      await other.set('COLOUR', `cut-${at}`)
      await allHave(t, programs, `cut-${at}`)
      cluster.healAll()
      await waitFor(async () => (await node.get('/readyz')).status === 200, 'the node to catch up', 60)
    })
  }

  for (const [at, node] of nodes.entries()) {
    await t.test(`when node ${at} is drained`, async (t) => {
      await node.call('PUT', '/health', { up: false })
      await waitFor(async () => await streamsOf(node) === 0 && await streams() === programs.length, 'all moves', 60)
      await node.set('COLOUR', `drained-${at}`)
      await allHave(t, programs, `drained-${at}`)
      await node.call('PUT', '/health', { up: true })
    })
  }

  await t.test('and keep stale copies while no node is healthy', async (t) => {
    for (const node of nodes) cluster.isolate(node)
    t.teardown(() => cluster.healAll())
    await waitFor(async () => await streams() === 0 && await allAre('stale'), 'stale copies', 60)
    const confirmations = () => Promise.all(replicas.map(async (replica) => (await replica.status()).confirmedAt))
    const refusals = () => sumOf(nodes, /^changewell_http_requests_total{.*"503".*} (\d+)/gm)
    await waitFor(async () => await sumOf(nodes, /^changewell_feed_stale (\d)/gm) === 3, 'stale nodes')
    const [confirmed, refused] = [await confirmations(), await refusals()]
    await waitFor(async () => await refusals() > refused + 5 * programs.length, 'further attempts', 120)
    t.strictSame(await confirmations(), confirmed, 'no attempt confirms a copy, which would end the backoff')
    await allHave(t, programs, 'drained-2')
    for (const { name, replica, log } of programs) {
      if (replica === undefined && name !== 'controller') t.match(log(), /may lack the newest changes/, name)
    }
    cluster.healAll()
    await waitFor(() => allAre('current'), 'current copies', 120)
    await nodes[0]!.set('COLOUR', 'last')
    await allHave(t, programs, 'last')
  })
})

import type { ChildProcess } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { Agent } from 'node:https'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../clients/node/src/client.ts'
import { ofKind } from '../../test/deploy/objects.ts'
import { ControlledNamespace, type Access } from '../../test/kubernetes/controlled-namespace.ts'
import { KubeApiserver } from '../../test/kubernetes/kube-apiserver.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { runProgram, startChild } from '../children.ts'
import { cpuSeconds, residentMiB } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startBuiltNode } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

const podsEach = 3
const keysOf = (prefix: string, length: number): Array<[string, string]> => (
  Array.from({ length }, (_, at) => [`${prefix}_SETTING_${at}`, `https://service-${at}.shop.svc.cluster.local:8080`]))
const [sharedKeys, ownKeys] = [keysOf('SHARED', 5), keysOf('OWN', 15)]
const timeoutSeconds = 600

/** Measures `changewell controller` with a real API server, whose pods are simulated. */
export async function controller (options: SuiteOptions): Promise<void> {
  const teardowns: Array<() => unknown> = []
  const scope = { teardown: (handler: () => unknown) => { teardowns.unshift(handler) } }
  try {
    const server = await KubeApiserver.open(scope)
    server.agent = new Agent({ keepAlive: true, timeout: 30_000 })
    const namespace = await ControlledNamespace.create(server, 'shop')
    const access = await namespace.access(scope, 'pod')
    await withDataFolder((folder) => measure(namespace, access, folder, options))
  } finally {
    for (const teardown of teardowns) await teardown()
  }
}

async function measure (
  namespace: ControlledNamespace, access: Access, folder: string, options: SuiteOptions
): Promise<void> {
  const { dist, quick } = options
  const names = Array.from({ length: quick ? 3 : 200 }, (_, at) => `service-${at}`)
  const idleSeconds = quick ? 2 : 60
  const { port } = await startBuiltNode({ dist, dataDir: join(folder, 'node') })
  const url = `http://127.0.0.1:${port}`
  const command = (...args: string[]): Promise<string> => runProgram([process.execPath, resolve(dist, 'changewell.mjs'), ...args, '--url', url])
  await command('collections', 'create', 'acme/env', '--parents')
  await command('collections', 'share', 'acme/env')
  await fill(url, 'acme', sharedKeys)
  await forEach(names, async (name) => {
    await sendRequest({ port }, 'POST', '/tenants', { name: `acme/${name}` })
    await sendRequest({ port }, 'POST', `/tenants/acme%2F${name}/collections`, { name: 'env' })
    await fill(url, `acme/${name}`, ownKeys)
    const annotations = { 'changewell.io/collection': `acme/${name}/env` }
    await namespace.create('configmaps', { metadata: { name, annotations }, data: Object.fromEntries([...sharedKeys, ...ownKeys]) })
    await namespace.deploy(name, podsEach)
  })
  const tokenIn = (output: string): string => /^\S{20,}$/m.exec(output)![0]
  const adminToken = tokenIn(await command('auth', 'enable'))
  const asAdmin = (...args: string[]): Promise<string> => command(...args, '--token', adminToken)
  const tokenFile = join(folder, 'token')
  await writeFile(tokenFile, tokenIn(await asAdmin('tokens', 'create', 'controller', '--read', 'acme')))

  const flags: string[] = ofKind(namespace.chart, 'Deployment')[0]!.spec.template.spec.containers[0].command.slice(1, -1)
  const child = startChild(process.execPath, [...flags, resolve(dist, 'app/main.js'), 'controller'], {
    env: { ...access.env, CHANGEWELL_URL: url, CHANGEWELL_TOKEN_FILE: tokenFile },
  })
  let log = ''
  child.stderr!.setEncoding('utf8').on('data', (text: string) => { log += text })
  const waitForLines = (pattern: RegExp): Promise<void> => waitFor(() => {
    if (child.exitCode !== null || child.signalCode !== null) throw new Error(`the controller has exited:\n${log.slice(-2000)}`)
    return log.match(pattern)?.length === names.length
  }, String(pattern), timeoutSeconds)
  // The controller logs an event before it sends it.
  const hasSentEvents = (): boolean => (
    access.writes().filter(({ path }) => path.includes('/events')).length >= log.match(/^changewell: \w+\//gm)!.length)
  const phase = (title: string, work: () => Promise<unknown>): Promise<string[]> => (
    rowOf(title, child, access, () => work().then(() => waitFor(hasSentEvents, 'the events', timeoutSeconds))))
  const idle = async (title: string): Promise<string[]> => {
    // The consumers report more often for 90 seconds after a change.
    await sleep(quick ? 500 : 100_000)
    return phase(title, () => sleep(idleSeconds * 1000))
  }

  const rows = [
    await phase('start, and bring all ConfigMaps in', () => waitForLines(/already has the values/g)),
    await idle('idle'),
    await phase('deliver one shared default', () => Promise.all([
      asAdmin('put', 'acme/env', sharedKeys[0]![0], '--text', 'new', '--wait', `${timeoutSeconds}s`, '--min-consumers', String(names.length)),
      waitForLines(/updated the pod template/g).then(() => forEach(names, (name) => namespace.rollOut(name))),
    ])),
    await idle('idle afterwards'),
  ]
  const head = ['', 'time, s', 'CPU time, s', '% of a core', 'peak memory, MiB', 'memory at the end, MiB', 'writes']
  await publish('controller', renderMarkdown({
    title: 'The controller for Kubernetes',
    introduction: [
      `Measured with \`npm run bench -- controller\`: ${names.length} Deployments with ${podsEach} pods each. The controller runs on ` +
        `Node.js ${process.version} with the options of the chart, \`${flags.join(' ')}\`. ` +
        'The writes go to Kubernetes. They include events, but not the Lease.',
      renderTable([head, ...rows]),
    ],
    machine: await describeMachine(folder),
    sections: [],
  }), options)
}

async function rowOf (
  title: string, child: ChildProcess, access: Access, work: () => Promise<unknown>
): Promise<string[]> {
  const pid = child.pid!
  // This resets the peak of the resident memory: proc_pid_clear_refs(5).
  await writeFile(`/proc/${pid}/clear_refs`, '5')
  const before = { at: performance.now(), cpu: await cpuSeconds(pid), writes: access.writes().length }
  await work()
  const seconds = (performance.now() - before.at) / 1000
  const cpu = await cpuSeconds(pid) - before.cpu
  const peakMiB = Number(/^VmHWM:\s*(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))![1]) / 1024
  const figures = [seconds, cpu, 100 * cpu / seconds, peakMiB, await residentMiB(pid)]
  return [title, ...figures.map(shown), String(access.writes().length - before.writes)]
}

async function fill (url: string, tenant: string, keys: Array<[string, string]>): Promise<void> {
  await new Client({ url, tenant }).transaction({ then: keys.map(([key, data]) => ({ type: 'put', collection: 'env', key, data })) })
}

/** Works on four names at a time. */
async function forEach (names: string[], work: (name: string) => Promise<void>): Promise<void> {
  const rest = names.values()
  await Promise.all(Array.from({ length: 4 }, async () => { for (const name of rest) await work(name) }))
}

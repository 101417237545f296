import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { stdout } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { ConsumerList } from '../../../model/consumer.ts'
import { openCall, type Call } from '../../api/call.ts'
import { exitWith, stopSignals } from '../../processes/process-group.ts'
import { createCompany, instances, introduction, serviceSource } from './demo/company.ts'
import { sendOrders } from './demo/customers.ts'
import { Narrator } from './demo/narrator.ts'
import { Sandbox } from './demo/sandbox.ts'

const pollMs = 300

/** Enough for the start of a service on a busy machine. A change that fails the probe stays for this time. */
const readyTimeout = '6s'

export default function demo (command: Command): void {
  command
    .description('Runs a temporary node with an example company and real instances of its services. Make a bad change in the ' +
      'console, and watch how the cluster takes it back. The demo ignores your settings and profiles. Ctrl-C deletes everything.')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell demo`)
}

async function run (): Promise<void> {
  const stop = new AbortController()
  for (const signal of stopSignals) process.on(signal, () => stop.abort(signal))
  // A closed terminal or pipe would otherwise end this process before it has cleaned up.
  stdout.removeAllListeners('error').on('error', () => stop.abort('SIGHUP'))
  const stopped = once(stop.signal, 'abort')
  const sandbox = new Sandbox()
  try {
    await Promise.race([stopped, play(sandbox, stop.signal)])
  } finally {
    stop.abort()
    await sandbox.remove()
  }
  // After the terminal is closed, the exit handlers of Node.js fail.
  if (stop.signal.reason === 'SIGHUP') exitWith('SIGHUP')
}

/** Runs until the signal aborts. @throws ExplainedError if the node or an instance has ended */
async function play (sandbox: Sandbox, signal: AbortSignal): Promise<void> {
  stdout.write('Starting a temporary node and an example company. This takes a few seconds.\n')
  const url = await startNode(sandbox)
  const call = await openCall(url)
  const narrator = new Narrator(url)

  async function repeatUntil (isDone: () => Promise<boolean>): Promise<void> {
    while (!await isDone()) await sleep(pollMs, undefined, { signal })
  }

  async function present (): Promise<void> {
    await repeatUntil(() => call('GET', '/readyz').then(() => true, () => false))
    await createCompany(call)
    sandbox.write('service.js', serviceSource)
    const ports = await freePorts(instances.length)
    for (const [at, { name, service, collection }] of instances.entries()) {
      const port = String(ports[at])
      const names = ['--url', url, '--name', service, '--instance', name, '--cache', name]
      const probe = ['--ready', `http://127.0.0.1:${port}/health`, '--ready-timeout', readyTimeout, '--report-output']
      const metrics = ['--metrics-url', `http://127.0.0.1:${port}/metrics`]
      // --restart is for a busy machine, where the service can crash after its start time.
      const options = [...names, ...probe, ...metrics, '--restart']
      sandbox.start(name, ['run', collection, ...options, '--', process.execPath, 'service.js', port], {
        onLine: (line) => narrator.hear(name, line),
      })
    }
    await repeatUntil(() => areAllRunning(call))
    sendOrders(ports, signal)
    stdout.write(introduction(url))
    narrator.start()
    await repeatUntil(() => narrator.tell().then(() => false))
  }

  await Promise.race([sandbox.failed, present()])
}

/** Resolves to the URL of the node. */
function startNode (sandbox: Sandbox): Promise<string> {
  const settings = {
    CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_NODE_NAME: 'demo', CHANGEWELL_LOG_FORMAT: 'json',
  }
  return new Promise((resolve, reject) => {
    sandbox.failed.catch(reject)
    function onLine (line: string): void {
      const url = /listening for clients at (http:[^"\s]+)/.exec(line)?.[1]
      if (url !== undefined) resolve(url)
    }
    sandbox.start('the node', ['serve'], { settings, onLine })
  })
}

/** A probe needs the port before its service starts, and the port must stay the same after a restart. */
async function freePorts (count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

async function areAllRunning (call: Call): Promise<boolean> {
  const { body } = await call<ConsumerList>('GET', '/tenants/example/consumers?descendants=true')
  return body.counts.current === instances.length
}

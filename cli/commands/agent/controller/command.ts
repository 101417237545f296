import { createServer } from 'node:net'
import { exit, stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, type Command } from 'commander'
import { newInstance } from '../../../../clients/node/src/consumer.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { callOnce } from '../../../api/call.ts'
import { clientOptionsOf } from '../../../api/client-options.ts'
import { withoutSecrets } from '../../../failures/without-secrets.ts'
import { integerOption } from '../../../options/arguments.ts'
import { addNodeOptions } from '../../../options/node-options.ts'
import { readPrivateKey } from '../../../sealing/key-files.ts'
import { unsealOption, type UnsealOptions } from '../../../sealing/opener.ts'
import { printWarning } from '../../../terminal/print-warning.ts'
import { Api } from './kubernetes/api.ts'
import { Lease } from './kubernetes/lease.ts'
import { findServer } from './kubernetes/server.ts'
import { Loop } from './loop.ts'

interface Options extends UnsealOptions {
  url: string
  namespace?: string
  secrets?: true
  instance?: string
  readyPort?: number
}

const help = {
  description: 'Keeps each ConfigMap with the annotation changewell.io/collection equal to its ' +
    'collection, and updates the pods that read it. In a rollout, one extra pod of each ' +
    'Deployment tries the values first. Runs in one namespace of Kubernetes.',
  namespace: 'Namespace of the ConfigMaps (default: that of the pod, or of the kubeconfig)',
  secrets: 'Also write the Secrets that have the annotation',
  unseal: 'With --secrets, open sealed values with the private key in this file.',
  instance: 'Unique name of this controller in the Lease (default: host name and process id)',
  readyPort: 'Open this port for a TCP probe once rollouts find all workloads, or once another ' +
    'controller is found to be active',
}

export default function controller (command: Command): void {
  addNodeOptions(command)
    .description(help.description)
    .option('--namespace <name>', help.namespace, checkNamespace)
    .option('--secrets', help.secrets)
    .addOption(unsealOption(help.unseal))
    .option('--instance <name>', help.instance)
    .addOption(integerOption('--ready-port <port>', 1, 65_535, help.readyPort))
    .action(run)
    .addHelpText('after', `
Examples:
  changewell controller --namespace shop
  changewell controller --namespace shop --secrets --unseal shop.key`)
}

function checkNamespace (name: string): string {
  if (/^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/.test(name)) return name
  throw new InvalidArgumentError('Write up to 63 lower-case letters, digits and hyphens.')
}

async function run (options: Options, command: Command): Promise<void> {
  const { url, namespace, secrets = false, unseal = [], instance = newInstance() } = options
  if (unseal.length > 0 && !secrets) command.error('--unseal needs --secrets')
  const keys = await Promise.all(unseal.map(readPrivateKey))
  const connection = await clientOptionsOf(url)
  const api = new Api(await findServer(), namespace)
  // Many replicas have the same warnings.
  const warnings = new Set<string>()
  process.removeAllListeners('warning').on('warning', ({ message }) => {
    if (!warnings.has(message)) printWarning(message)
    warnings.add(message)
  })

  const lease = new Lease(api, instance)
  const stopping = new AbortController()
  const stop = (): void => lease.isHeld ? stopping.abort() : exit(0)
  process.on('SIGTERM', stop).on('SIGINT', stop)
  await waitForCluster(url)
  const onReady = openerOf(options.readyPort)
  await lease.acquire(onReady)
  stderr.write(`changewell: managing the namespace ${api.namespace}\n`)
  const loop = new Loop({ api, lease, connection, keys, hasSecrets: secrets, onReady })
  // The replicas say no goodbye, so rollouts wait for the next controller.
  try {
    await Promise.race([loop.run(), lease.keep(stopping.signal)])
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    fail(error.message)
  }
  exit(0)
}

/** A controller with a wrong URL or token must not take the place of one that works. */
async function waitForCluster (url: string): Promise<void> {
  let printed = ''
  for (;;) {
    try {
      await callOnce(url, 'GET', '/whoami')
      return
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      if (error.message !== printed) printWarning(withoutSecrets(error.message))
      printed = error.message
      await sleep(2000)
    }
  }
}

/** Returns a function that opens the port at its first call. */
function openerOf (port: number | undefined): () => void {
  const server = createServer((socket) => socket.destroy())
    .on('error', ({ message }) => fail(`cannot open --ready-port: ${message}`))
  return () => {
    if (port !== undefined && !server.listening) server.listen(port)
  }
}

/** The watches and the replicas would keep the process running. */
function fail (message: string): never {
  stderr.write(`changewell: ${withoutSecrets(message)}\n`)
  exit(1)
}

import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Command } from 'commander'
import { makeDirectory } from '../../../lib/disk/directory.ts'
import { clusterCertificates } from '../../certificates/cluster-certificates.ts'
import type { CertificateStore } from '../../certificates/certificate-store.ts'
import { processEnvironment, withoutSettings } from '../../../app/config.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { integerOption } from '../../options/arguments.ts'

export default function cluster (command: Command): void {
  command
    .description('Runs a cluster of three nodes on this machine, for testing. Clients and peers connect with mutual TLS. ' +
      'The first start creates the certificates. Later starts renew certificates that expire soon. Ctrl-C stops all nodes. ' +
      'The nodes ignore all settings except CHANGEWELL_PLUGINS.')
    .option('--dir <directory>', 'Directory for data, logs and certificates', join('data', 'cluster'))
    .addOption(integerOption('--port <number>', 0, 65_000, 'Client port of the first node. The next nodes use port + 10 ' +
      'and port + 20. The peer port of each node is its client port + 1. 0 selects free ports.').default(9000))
    .action(run)
    .addHelpText('after', `
Examples:
  changewell cluster
  changewell cluster --dir /tmp/cluster --port 0`)
}

interface Node {
  name: string
  child: ChildProcess
  /** Resolves when the process has exited. */
  ended: Promise<unknown>
  /** Resolves to the addresses of the node. Rejects if the process exits before it listens. */
  listening: Promise<{ url: string, peer: string }>
}

/** Resolves after all nodes have stopped. */
async function run ({ dir, port }: { dir: string, port: number }): Promise<void> {
  const { store: certificates, warnings } = await clusterCertificates(join(dir, 'certs'))
  for (const warning of warnings) process.stderr.write(`changewell: ${warning}\n`)
  const nodes: Node[] = []
  const signal = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => signal.abort())
  process.once('exit', () => { for (const { child } of nodes) child.kill('SIGKILL') })
  try {
    for (const index of [0, 1, 2]) {
      const first = await nodes[0]?.listening
      if (signal.signal.aborted) return await stop(nodes)
      nodes.push(await start(dir, index, port, certificates, first?.peer ?? earlierMembers(dir, port)))
      await Promise.race([nodes[index]!.listening, aborted(signal.signal)])
    }
  } catch (error) {
    await stop(nodes)
    if (signal.signal.aborted) return
    throw new ExplainedError((error as Error).message)
  }
  if (signal.signal.aborted) return await stop(nodes)
  const urls = await Promise.all(nodes.map(async ({ listening }) => (await listening).url))
  process.stdout.write(summary(dir, nodes.map(({ name }, index) => `${name}  ${urls[index]}`), urls[0]!, certificates))
  const endings = nodes.map(async ({ name, ended }) => {
    await ended
    return name
  })
  const name = await Promise.race([aborted(signal.signal), ...endings])
  await stop(nodes)
  if (name !== null) {
    throw new ExplainedError(`${name} exited unexpectedly, so all nodes were stopped. See ${join(dir, `${name}.log`)}`)
  }
}

/** Returns the addresses at which the first node joins if it has lost its data. Free ports are not known in advance. */
function earlierMembers (dir: string, port: number): string {
  if (port === 0) return ''
  const members = [1, 2].filter((index) => existsSync(join(dir, `node-${index + 1}`, 'joined')))
  return members.map((index) => `127.0.0.1:${port + index * 10 + 1}`).join(',')
}

/** Resolves to null when the signal aborts. */
async function aborted (signal: AbortSignal): Promise<null> {
  if (!signal.aborted) await once(signal, 'abort')
  return null
}

/** Stops all nodes gracefully. */
async function stop (nodes: readonly Node[]): Promise<void> {
  for (const { child } of nodes) child.kill('SIGTERM')
  await Promise.all(nodes.map(({ ended }) => ended))
}

async function start (
  dir: string, index: number, port: number, certificates: CertificateStore, member: string
): Promise<Node> {
  const name = `node-${index + 1}`
  const logPath = join(dir, `${name}.log`)
  await makeDirectory(dir)
  const [apiPort, peerPort] = port === 0 ? [0, 0] : [port + index * 10, port + index * 10 + 1]
  const path = (file: string): string => certificates.path(file)
  // A detached child does not receive Ctrl-C, so this process can stop the nodes gracefully. The IPC channel closes if
  // this process is killed, and the nodes then stop by themselves.
  const child = spawn(process.execPath, [...process.execArgv, process.argv[1]!, 'serve'], {
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: {
      ...withoutSettings(),
      CHANGEWELL_PLUGINS: processEnvironment().CHANGEWELL_PLUGINS,
      CHANGEWELL_DATA_DIR: join(dir, name),
      CHANGEWELL_PORT: String(apiPort),
      CHANGEWELL_PEER_PORT: String(peerPort),
      CHANGEWELL_NODE_NAME: name,
      CHANGEWELL_JOIN: member,
      CHANGEWELL_LOG_FORMAT: 'json',
      CHANGEWELL_TLS_CERT: path('server.pem'),
      CHANGEWELL_TLS_KEY: path('server.key'),
      CHANGEWELL_CLIENT_CA: path('ca.pem'),
      CHANGEWELL_CLIENT_AUTH: 'required',
      CHANGEWELL_PEER_TLS_CERT: path('peer.pem'),
      CHANGEWELL_PEER_TLS_KEY: path('peer.key'),
      CHANGEWELL_PEER_TLS_CA: path('cluster-ca.pem'),
      CHANGEWELL_PEER_TLS_IDENTITY: 'host',
    },
  })
  const ended = once(child, 'close')
  const log = createWriteStream(logPath, { flags: 'a' })
  const last: string[] = []
  const listening = new Promise<{ url: string, peer: string }>((resolve, reject) => {
    let peer = ''
    for (const stream of [child.stdout!, child.stderr!]) {
      createInterface({ input: stream }).on('line', (line) => {
        log.write(`${line}\n`)
        last.push(line)
        if (last.length > 5) last.shift()
        peer = /listening for peers at ([^"\s]+)/.exec(line)?.[1] ?? peer
        const url = /listening for clients at (https:[^"\s]+)/.exec(line)?.[1]
        if (url !== undefined) resolve({ url, peer })
      })
    }
    void ended.then(() => {
      log.end()
      reject(new Error(`${name} failed to start. The last lines of ${logPath}:\n${last.join('\n')}`))
    })
  })
  listening.catch(() => {})
  return { name, child, ended, listening }
}

function summary (dir: string, lines: readonly string[], url: string, certificates: CertificateStore): string {
  const path = (file: string): string => certificates.path(file)
  return [
    ...lines,
    '',
    'Example requests:',
    `  curl="curl --cacert ${path('ca.pem')} --cert ${path('admin.pem')} --key ${path('admin.key')}"`,
    `  $curl ${url}/cluster`,
    `  $curl -H 'content-type: application/json' -d '{"name":"acme"}' ${url}/tenants`,
    `  $curl ${url}/changes`,
    '',
    `Data, logs and certificates: ${dir}`,
    'Press Ctrl-C to stop.',
    '',
  ].join('\n')
}

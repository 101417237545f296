import type { Test } from 'tap'
import type { Environment } from '../../app/read-settings.ts'
import type { Language } from '../../clients/contract/languages.ts'
import { start, type CommandResult } from '../app/command.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { freePort } from '../support/free-port.ts'
import { project } from '../support/project.ts'
import { waitFor } from '../support/wait-for.ts'

export function runProgram (
  t: Test, program: string, args: string[], settings: Record<string, string> = {}
): Promise<CommandResult> {
  return start(t, args, settings, { program: [process.execPath, program], cwd: project }).ended
}

/**
 * Compiles the adapters of the available libraries. Call this before a test starts nodes or adapters: the compilers
 * block this process, which runs the proxies between the nodes and the timeouts of the adapters.
 */
export function compiled (libraries: Language[]): Language[] {
  return libraries.filter(({ missing }) => !missing).map((language) => {
    const command = language.command({})
    return { ...language, command: () => command }
  })
}

/** Starts a cluster whose nodes keep their ports after a restart. */
export async function startThreeNodes (t: Test, program: string, settings: Environment = {}): Promise<Cluster> {
  const cluster = new Cluster(t, settings, program)
  const first = await cluster.add({ CHANGEWELL_PORT: String(await freePort()) })
  while (cluster.nodes.length < 3) {
    await cluster.add({ CHANGEWELL_PORT: String(await freePort()), CHANGEWELL_JOIN: first.proxy.address })
  }
  await cluster.settled()
  return cluster
}

/** Restarts a node with another program, and waits until it is ready. */
export async function restartWith (node: ClusterNode, program: string, settings: Environment = {}): Promise<void> {
  if (node.isUp) await node.kill('SIGTERM')
  node.program = program
  await node.start(settings)
  await waitFor(async () => (await node.get('/readyz')).status === 200, `${node.name} to become ready`, 120)
}

export async function makeLeader (node: ClusterNode): Promise<void> {
  const transfer = () => node.call('PUT', '/cluster/leader', { id: node.id })
  await waitFor(async () => (await transfer()).body.leader === node.id, `${node.name} to become the leader`, 120)
}

export async function waitForVersion ({ up }: Cluster, version: number): Promise<void> {
  for (const node of up) {
    await waitFor(async () => (await node.view()).clusterVersion === version, `cluster version ${version} on ${node.name}`, 120)
  }
}

export async function waitForLine (node: ClusterNode, pattern: RegExp): Promise<void> {
  await waitFor(() => node.process.lines.some((line) => pattern.test(line)), `${pattern} in the log of ${node.name}`, 120)
}

/** With these limits, `compactLog` needs only a few writes. */
export const smallLog = { CHANGEWELL_LOG_SEGMENT_BYTES: '65536', CHANGEWELL_FLUSH_LOG_BYTES: '65536' }

/** Writes so much that a stopped node needs a snapshot. */
export async function compactLog (node: ClusterNode): Promise<void> {
  for (let n = 0; n < 60; n++) await node.set(`filler-${n % 5}`, 'x'.repeat(20_000))
}

import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Cluster, ClusterHealth, Health } from '../../../presentation/responses.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { styled } from '../../terminal/guard.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { bytesText } from '../../../lib/amounts.ts'
import { ageText } from '../../terminal/time.ts'
import { nullIfRefused, openCall, RejectedError, type Call } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { healthAt } from './health-at.ts'
import { findFaults, type Fault, type Node } from '../../../presentation/cluster-faults.ts'
import { describeUpgrade, findUpgrade } from '../../../presentation/cluster-upgrade.ts'
import type { ConsumerList } from '../../../model/consumer.ts'
import { findConsumerFaults } from '../../../presentation/consumer-faults.ts'

export default function status (command: Command): void {
  addNodeOptions(command)
    .description('Shows every node of the cluster and the state of an upgrade, and explains how to fix problems. The exit code is 1 if the cluster has a problem. ' +
      'Also names silent, failed, unready and rejecting consumers, which do not change the exit code. ' +
      'Cells are empty if this machine cannot connect to the node, or if your credentials lack the admin role.')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell status
  changewell status --json | jq .faults`)
}

async function run ({ url, json }: NodeOptions): Promise<void> {
  const call = await openCall(url)
  const cluster = (await call<Cluster>('GET', '/cluster')).body
  const authFiles = await authFilesOf(call, cluster)
  const protocol = url.startsWith('https:') ? 'https:' : 'http:'
  const nodes = await Promise.all(cluster.members.map(async (member): Promise<Node> => {
    const ownUrl = member.apiAddress === '' ? '' : `${protocol}//${member.apiAddress}`
    const health = member.id === cluster.id ? await healthOf(call) : await healthAt(ownUrl, cluster.clusterId)
    return { ...member, url: ownUrl, health, authFiles: authFiles.get(member.id) }
  }))
  // A node that waits to join a cluster is not a member.
  if (!nodes.some(({ id }) => id === cluster.id)) {
    nodes.push({ id: cluster.id, role: '', state: 'not a member', apiAddress: '', url, health: await healthOf(call) })
  }
  const faults = findFaults(cluster.leader, nodes)
  const { clusterVersion, upgrade } = findUpgrade(cluster, nodes)
  const list = await consumersOf(call)
  const consumers = list && { counts: list.counts, faults: findConsumerFaults(list) }
  if (json) printJson({ leader: cluster.leader, nodes, faults, clusterVersion, upgrade, consumers })
  else {
    print(cluster.leader, nodes, faults)
    // Scripts use the rows and the exit code to decide whether the cluster works.
    for (const { problem, solution } of consumers?.faults ?? []) stderr.write(`\n${escapeLine(problem)}\n${solution}\n`)
    if (stdout.isTTY && faults.length === 0 && (consumers?.faults.length ?? 0) === 0) {
      stdout.write(`\n${styled('green', 'No problems found.')}${consumers === null ? ' The consumers were not checked.' : ''}\n`)
    }
    // An upgrade is not a problem, so scripts get the same rows and exit code during an upgrade.
    if (upgrade !== null) stderr.write(`\n${describeUpgrade(clusterVersion, upgrade).join('\n')}\n`)
    else if (stdout.isTTY) stdout.write(`\nCluster version: ${clusterVersion}\n`)
  }
  if (faults.length > 0) process.exitCode = 1
}

/** Returns an empty map if the caller lacks the admin role, or if the node is too old. */
async function authFilesOf (call: Call, { members }: Cluster): Promise<Map<string, Node['authFiles']>> {
  if (members.length < 2) return new Map()
  const answer = await call<ClusterHealth>('GET', '/cluster/health').catch(nullIfRefused)
  return new Map(answer?.body.nodes.map(({ id, authFiles }) => [id, authFiles]))
}

/** Returns null if the caller can read no tenant, or if the node is too old or not ready. */
async function consumersOf (call: Call): Promise<ConsumerList | null> {
  try {
    return (await call<ConsumerList>('GET', '/consumers')).body
  } catch (error) {
    if (error instanceof RejectedError) return null
    throw error
  }
}

async function healthOf (call: Call): Promise<Health> {
  return (await call<Health>('GET', '/health')).body
}

function print (leader: string | null, nodes: readonly Node[], faults: Fault[]): void {
  const headings = ['NODE', 'NAME', 'URL', 'ROLE', 'ENTRIES BEHIND', 'LAST SEEN', 'VERSION', 'DATA', 'FREE DISK']
  printRows(headings, nodes.map(({ id, name = '', url, state, entriesBehind, lastSeen, health }) => [
    id,
    name,
    url,
    id === leader ? 'leader' : state,
    String(entriesBehind ?? ''),
    lastSeen === undefined ? '' : ageText(lastSeen),
    health?.version ?? '',
    health?.databaseBytes === undefined ? '' : bytesText(health.databaseBytes),
    health?.diskFreeBytes == null ? '' : bytesText(health.diskFreeBytes),
  ]))
  for (const { problem, solution } of faults) stdout.write(`\n${styled('red', problem)}\n${solution}\n`)
}

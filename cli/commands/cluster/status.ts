import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Caller, Cluster, ClusterHealth, Health } from '../../../presentation/responses.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { styled } from '../../terminal/guard.ts'
import { instanceNoun } from '../../terminal/instance-noun.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { bytesText } from '../../../lib/amounts.ts'
import { ageText } from '../../terminal/time.ts'
import { nullIfRefused, openCall, RejectedError, respondingUrl, type Call } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { healthAt } from './health-at.ts'
import { findFaults, notMember, type Fault, type Node } from '../../../presentation/cluster-faults.ts'
import { describeNoProblems, listRisks } from '../../../presentation/cluster-risks.ts'
import { describeTolerance } from '../../../presentation/cluster-tolerance.ts'
import { faultToleranceOf } from '../../../model/fault-tolerance.ts'
import { describeUpgrade, findUpgrade } from '../../../presentation/cluster-upgrade.ts'
import type { ConsumerList } from '../../../model/consumer.ts'
import { findConsumerFaults } from '../../../presentation/consumer-faults.ts'

const permissiveWarning: Fault = {
  problem: 'The cluster is in permissive mode, so every caller has all permissions.',
  solution: 'Grant the roles that changewell auth check lists, and then run: changewell auth enforce',
}

export default function status (command: Command): void {
  addNodeOptions(command)
    .description('Shows every node of the cluster, how many more failures it tolerates, and the state of an upgrade. Explains how to fix problems. ' +
      'Also names risks, such as an expiring certificate or a file that would stop the next start. ' +
      'The exit code is 1 if the cluster has a problem, but not for a risk or the problem of an instance. ' +
      'Cells are empty if the node does not respond, or if your credentials lack the admin role.')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell status
  changewell status --json | jq .faults
  changewell status --json | jq -e '.risks == []'
  changewell status --json | jq .faultTolerance`)
}

async function run ({ url, json }: NodeOptions): Promise<void> {
  const urlFaults = new Set<Fault>()
  const call = await openCall(url, { onMixedUrls: (fault) => urlFaults.add(fault) })
  const cluster = (await call<Cluster>('GET', '/cluster')).body
  const nodes = await nodesOf(call, url, cluster)
  const faults = [...urlFaults, ...findFaults(cluster.leader, nodes)]
  const risks = listRisks(nodes)
  const faultTolerance = toleranceOf(cluster, nodes)
  const { clusterVersion, upgrade } = findUpgrade(cluster, nodes)
  // A removed node hears from no consumer.
  const isMember = nodes.every(({ state }) => state !== notMember)
  const list = isMember ? await readOptional<ConsumerList>(call, '/consumers') : null
  const permissive = await isPermissive(call)
  const noun = json ? 'consumer' : instanceNoun(stderr)
  const consumers = list && { counts: list.counts, faults: findConsumerFaults(list, noun) }
  const { leader } = cluster
  if (json) printJson({ leader, nodes, faults, risks, permissive, faultTolerance, clusterVersion, upgrade, consumers })
  else {
    print(leader, nodes, faults)
    // Scripts use the rows and the exit code to decide whether the cluster works.
    const warnings = [...risks, ...consumers?.faults ?? []]
    if (permissive) warnings.push(permissiveWarning)
    for (const { problem, solution } of warnings) stderr.write(`\n${escapeLine(problem)}\n${solution}\n`)
    if (stdout.isTTY && faults.length === 0 && warnings.length === 0) {
      stdout.write(`\n${styled('green', describeNoProblems(nodes, consumers !== null))}\n`)
    }
    if (faultTolerance !== null) printTolerance(faultTolerance, faults)
    // An upgrade is not a problem, so scripts get the same rows and exit code during an upgrade.
    if (upgrade !== null) stderr.write(`\n${describeUpgrade(clusterVersion, upgrade).join('\n')}\n`)
    else if (stdout.isTTY) stdout.write(`\nCluster version: ${clusterVersion}\n`)
  }
  if (faults.length > 0) process.exitCode = 1
}

async function nodesOf (call: Call, url: string, cluster: Cluster): Promise<Node[]> {
  const { id: ownId, clusterId, members } = cluster
  const reports = await reportsOf(call)
  const protocol = url.startsWith('https:') ? 'https:' : 'http:'
  const nodes = await Promise.all(members.map(async (member): Promise<Node> => {
    const { id, apiAddress, reachable } = member
    const { health = null, authFiles, risks, plugins } = reports.get(id) ?? {}
    const node = { ...member, url: apiAddress === '' ? '' : `${protocol}//${apiAddress}`, health, authFiles, risks, plugins }
    if (id === ownId) return { ...node, health: await healthOf(call) }
    const hasLostAddress = reachable === false &&
      members.some((other) => other.reachable && other.apiAddress === apiAddress)
    // A responding node of cluster version 1 drops the fields that it does not know.
    const isComplete = health?.clusterVersionMax !== undefined
    if (isComplete || hasLostAddress) return node
    return { ...node, health: await healthAt(node.url, { id, clusterId }) ?? health }
  }))
  if (members.some(({ id }) => id === ownId)) return nodes
  const health = await healthOf(call)
  return [...nodes, { id: ownId, role: '', state: notMember, apiAddress: '', url: respondingUrl(url), health }]
}

/**
 * Asks the members through the responding node, because this machine often cannot connect to them. Returns an empty map
 * if the caller lacks the admin role, or if the node is too old.
 */
async function reportsOf (call: Call): Promise<Map<string, ClusterHealth['nodes'][number]>> {
  const answer = await call<ClusterHealth>('GET', '/cluster/health').catch(nullIfRefused)
  return new Map(answer?.body?.nodes.map((report) => [report.id, report]))
}

/** Returns null if writes fail, or if the caller cannot see the health of the members. */
function toleranceOf ({ faultTolerance, leader, reportedBy }: Cluster, nodes: readonly Node[]): number | null {
  if (faultTolerance !== undefined) return faultTolerance
  // Older nodes lack the field. Only callers with the admin role get `reportedBy`.
  if (reportedBy === undefined) return null
  return faultToleranceOf(leader, nodes.map((node) => node.reachable ? node : { ...node, health: null }))
}

/** Scripts get only the rows on standard output, and nothing on standard error while the cluster is healthy. */
function printTolerance (faultTolerance: number, faults: readonly Fault[]): void {
  const text = `\n${describeTolerance(faultTolerance)}\n`
  if (stdout.isTTY) stdout.write(text)
  else if (faults.length > 0) stderr.write(text)
}

/** Returns null if the node does not tell. */
async function isPermissive (call: Call): Promise<boolean | null> {
  const caller = await readOptional<Caller>(call, '/whoami')
  return caller && caller.permissive === true
}

/** Returns null if the caller lacks the role, or if the node is too old or not ready. */
async function readOptional<Body> (call: Call, path: string): Promise<Body | null> {
  try {
    return (await call<Body>('GET', path)).body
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
  const hasPlugins = nodes.some(({ plugins = [] }) => plugins.length > 0)
  if (hasPlugins) headings.push('PLUGINS')
  printRows(headings, nodes.map(({ id, name = '', url, state, entriesBehind, lastSeen, health, plugins = [] }) => [
    id,
    name,
    url,
    id === leader ? 'leader' : state,
    String(entriesBehind ?? ''),
    lastSeen === undefined ? '' : ageText(lastSeen),
    health?.version ?? '',
    health?.databaseBytes === undefined ? '' : bytesText(health.databaseBytes),
    health?.diskFreeBytes == null ? '' : bytesText(health.diskFreeBytes),
    ...hasPlugins ? [plugins.map((plugin) => plugin.name).join(',')] : [],
  ]))
  for (const { problem, solution } of faults) stdout.write(`\n${styled('red', problem)}\n${solution}\n`)
}

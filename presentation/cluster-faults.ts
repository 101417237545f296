import type { Risk } from '../model/risk.ts'
import type { Health, Member } from './responses.ts'

export interface Node extends Omit<Member, 'role' | 'state'> {
  /** A node that is not a member has other texts. */
  role: string
  state: string
  /** URL for clients. Empty if the node has not reported its URL yet. */
  url: string
  /** Null if the node does not respond. */
  health: Health | null
  /** Digests of the authentication files by setting. Visible only to callers with the admin role. */
  authFiles?: Record<string, string> | undefined
  /** Visible only to callers with the admin role. */
  risks?: Risk[] | undefined
  /** Visible only to callers with the admin role. */
  plugins?: Array<{ name: string, digest?: string }> | undefined
}

export interface Fault {
  problem: string
  /** Advice that contains a command. */
  solution: string
}

/** Solutions for the checks of `GET /health`. */
const solutions: Record<string, string> = {
  disk: 'Enlarge the disk, or shorten the history. For example, run: changewell settings set historyDays=30',
  clock: 'On this node, run: timedatectl set-ntp true',
  'clock-jump': 'On this node, run: timedatectl set-ntp true',
  raft: 'If the problem remains, check the log output of the node, then restart it: changewell serve',
  voters: 'These nodes run, so check their peer addresses, firewalls and certificates: changewell member list',
}

const checkAgain = 'Wait a moment, then check again: changewell status'

/** The state of a node that waits to join a cluster, or was removed from it. */
export const notMember = 'not a member'

/** Lists the problems of a cluster. */
export function findFaults (leader: string | null, nodes: readonly Node[]): Fault[] {
  const stopped = stoppedOf(nodes)
  const running = nodes.filter((node) => !stopped.includes(node))
  // The responding node can be the only one without a leader. It then reports the cause itself.
  const lacksLeader = leader === null && !nodes.some(({ state, health }) => state === notMember || health?.checks.raft === 'ok')
  const faults = stopped.map((node) => stoppedFault(node, running, lacksLeader))
  if (lacksLeader) {
    faults.push({
      problem: 'The cluster has no leader, so writes fail.',
      solution: 'Start the stopped nodes: changewell serve. On Kubernetes, check the pods, and undo a decrease of replicas. ' +
        'If the nodes run, ask another one, because this one may be cut off. ' +
        'If most nodes are lost for good, run: changewell recover --help',
    })
  }
  const isExplained = (reason: string): boolean => reason.startsWith('voters: ')
    ? unreachableIn(reason).every((id) => stopped.some((node) => node.id === id))
    : lacksLeader && reason.startsWith('raft: no leader')
  // A member drains itself while it leaves. Without a leader, the list can be older than its removal.
  for (const node of nodes.filter(({ state }) => state !== 'leaving' || leader === null)) {
    const reasons = node.health?.reasons.filter((reason) => !isExplained(reason)) ?? []
    faults.push(...reasons.map((reason) => reportedFault(node, reason)))
  }
  return [...faults, ...differentFiles(nodes), ...differentPlugins(nodes)]
}

/** Returns the ids of the voters that a reason of `GET /health` names as unreachable. */
export function unreachableIn (reason: string): string[] {
  return reason.startsWith('voters: ') ? reason.match(/\b[0-9a-f]{16}(?= at )/g) ?? [] : []
}

function stoppedOf (nodes: readonly Node[]): Node[] {
  // Callers without the admin role do not get `reachable`.
  const missed = nodes.flatMap(({ health }) => health?.reasons ?? []).flatMap(unreachableIn)
  return nodes.filter(({ id, reachable = !missed.includes(id), health }) => !reachable && health === null)
}

function stoppedFault (node: Node, running: readonly Node[], lacksLeader: boolean): Fault {
  const { id, name, url, state } = node
  const problem = `Node ${name || id} at ${url} does not respond.`
  // A removal needs a leader.
  if (lacksLeader) return { problem, solution: 'Start the node with its data: changewell serve' }
  if (state === 'leaving') return { problem, solution: `Its removal has started. ${checkAgain}` }
  const remove = `changewell member remove ${id}`
  const successor = running.find((other) => takesPlaceOf(other, node))
  if (successor === undefined) {
    const solution = 'Start the node or its pod. Without its data, a node needs CHANGEWELL_PEERS or CHANGEWELL_JOIN, but a pod joins by itself. ' +
      `If it is gone for good, run: ${remove}`
    return { problem, solution }
  }
  // The leader decides about the old member when the new one has caught up.
  if (successor.state !== successor.role) return { problem, solution: `Node ${successor.id} is joining in its place. ${checkAgain}` }
  const shared = successor.name === name ? 'name' : 'address'
  return {
    problem: `${problem} It seems to be replaced by ${successor.id}, which has the same ${shared}.`,
    solution: `Unless you can start it again with its data, remove the old member: ${remove}`,
  }
}

function takesPlaceOf (node: Node, old: Node): boolean {
  return (['name', 'apiAddress', 'peerAddress'] as const).some((field) => Boolean(old[field]) && node[field] === old[field])
}

function reportedFault (node: Node, reason: string): Fault {
  const [, check = '', text = reason] = /^([a-z-]+): (.*)$/s.exec(reason) ?? []
  return { problem: `Node ${node.name || node.id} reports: ${text.replace(/\.$/, '')}.`, solution: solutionOf(node, check, text) }
}

function solutionOf ({ url }: Node, check: string, text: string): string {
  if (text.includes('operator drained')) {
    return `To put the node back into service, run: curl -X PUT --json '{"up":true}' ${url}/health`
  }
  if (text.includes('was removed')) return 'Stop the node. To see the cluster, ask a member: changewell status --url URL'
  if (text.includes('a second cluster')) return 'To see the first cluster, ask one of its members: changewell status --url URL'
  if (text.startsWith('waiting for the other nodes')) return 'Start all nodes with the same CHANGEWELL_PEERS: changewell serve'
  if (text.startsWith('waiting to join')) return 'Check CHANGEWELL_PEERS or CHANGEWELL_JOIN, and ask a member: changewell status --url URL'
  if (text.endsWith('an election is in progress')) return checkAgain
  if (text.startsWith('no leader')) return 'Check the connections of this node to its peers: changewell member list'
  return solutions[check] ?? checkAgain
}

/** A token that was removed from the file of only some nodes still works on the others. */
function differentFiles (all: readonly Node[]): Fault[] {
  const nodes = all.filter(({ authFiles }) => authFiles !== undefined)
  const settings = new Set(nodes.flatMap(({ authFiles }) => Object.keys(authFiles!)))
  return [...settings].sort().flatMap((setting) => {
    const groups = new Map<string | undefined, string[]>()
    for (const { id, name, authFiles } of nodes) {
      groups.set(authFiles![setting], [...groups.get(authFiles![setting]) ?? [], name || id])
    }
    if (groups.size === 1) return []
    const versions = [...groups].map(([digest, names]) => `${digest === undefined ? 'no file' : `version ${digest}`} on ${names.sort().join(', ')}`)
    return {
      problem: `The nodes have loaded different files for ${setting}: ${versions.join('; ')}. Callers get different permissions on these nodes.`,
      solution: 'Copy the same file to all nodes. A node logs why it refuses a file. Then check again: changewell status',
    }
  })
}

/** Returns a phrase for each list of plugins, such as `audit, owner on a, b`. Returns none if no node has a plugin. */
export function listPlugins (nodes: readonly Node[]): string[] {
  const groups = new Map<string, string[]>()
  for (const { id, name, plugins } of nodes) {
    const list = plugins?.map(({ name, digest }) => digest === undefined ? name : `${name} (${digest})`).sort().join(', ')
    if (list !== undefined) groups.set(list, [...groups.get(list) ?? [], name || id])
  }
  if (groups.size === 1 && groups.has('')) return []
  return [...groups].map(([list, names]) => `${list || 'none'} on ${names.sort().join(', ')}`)
}

function differentPlugins (nodes: readonly Node[]): Fault[] {
  const lists = listPlugins(nodes)
  if (lists.length <= 1) return []
  return [{
    problem: `The nodes have loaded different plugins: ${lists.join('; ')}. The rules for writes change with the leader.`,
    solution: 'Give all nodes the same CHANGEWELL_PLUGINS and the same files, and restart them one by one. Then check again: changewell status',
  }]
}

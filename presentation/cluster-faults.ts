import type { Health, Member } from './responses.ts'

export interface Node extends Omit<Member, 'role' | 'state'> {
  /** A node that is not a member has other texts. */
  role: string
  state: string
  /** URL for clients. Empty if the node has not reported its URL yet. */
  url: string
  /** Null if this machine cannot connect to the node. */
  health: Health | null
  /** Digests of the authentication files by setting. Visible only to callers with the admin role. */
  authFiles?: Record<string, string> | undefined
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
  voters: 'Check the network between the nodes. To see all connections, run: changewell member list',
}

/** Lists the problems of a cluster. */
export function findFaults (leader: string | null, nodes: readonly Node[]): Fault[] {
  const stopped = nodes.filter(({ reachable, health }) => reachable === false && health === null)
  const faults = stopped.map(({ id, name, url }) => ({
    problem: `Node ${name || id} at ${url} does not respond.`,
    solution: `Start the node: changewell serve. If its data is lost, remove the node: changewell member remove ${id}`,
  }))
  if (leader === null) {
    faults.push({
      problem: 'The cluster has no leader, so writes fail.',
      solution: 'Start the stopped nodes: changewell serve. If most nodes are lost for good, run: changewell recover --help',
    })
  }
  for (const { id, name, url, health } of nodes) {
    for (const reason of health?.reasons ?? []) {
      const [, check = '', text = reason] = /^([a-z-]+): (.*)$/s.exec(reason) ?? []
      // Skips the reasons that a fault above already explains.
      if ((check === 'voters' && stopped.length > 0) || (check === 'raft' && leader === null)) continue
      faults.push({
        problem: `Node ${name || id} reports: ${text}.`,
        solution: solutions[check] ??
          `To put the node back into service, run: curl -X PUT --json '{"up":true}' ${url}/health`,
      })
    }
  }
  return [...faults, ...differentFiles(nodes)]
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

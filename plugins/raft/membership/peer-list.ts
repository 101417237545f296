import { candidatesOf, type JoinEntry } from '../../../discovery/join-list.ts'
import { commonResolver, type NameResolver } from '../../../discovery/names.ts'
import type { Claim } from '../../../discovery/provider.ts'
import type { Identify, Identity } from '../transport/identity.ts'

export interface PeerListOptions {
  /** CHANGEWELL_PEERS: at least two entries. */
  entries: readonly JoinEntry[]
  /** Identifies this process. */
  instance: string
  identify: Identify
  names?: NameResolver
}

/** The processes that have responded at the addresses of one entry. */
interface Answer {
  entry: string
  nodes: Identity[]
  errors: string[]
}

/**
 * Decides which of the nodes with the same CHANGEWELL_PEERS forms the cluster. Each new node names the process that it
 * finds at the first address as the founder. A process forms the cluster when the nodes at all other addresses name it.
 * See docs/decisions/0203.
 */
export class PeerList {
  readonly #options: PeerListOptions
  /** The instance at the first address. Null if it is unknown, or if this node has found a cluster. */
  founder: string | null = null

  constructor (options: PeerListOptions) {
    this.#options = options
  }

  /** @throws Error with the reason why no decision is possible yet */
  async claim (signal: AbortSignal): Promise<Claim> {
    const { entries, instance } = this.#options
    const answers = await Promise.all(entries.map((entry) => this.#ask(entry, signal)))
    const member = answers.find(({ nodes }) => nodes.some(({ clusterId }) => clusterId !== null))
    if (member !== undefined) {
      this.founder = null
      return { forms: false, clusterId: null, reason: `this node joins the cluster at ${member.entry} (CHANGEWELL_PEERS)` }
    }
    const [first, ...others] = answers as [Answer, ...Answer[]]
    this.founder = first.nodes.length === 1 ? first.nodes[0]!.instance : null
    assertOneNodeEach(answers)
    // Behind NAT, the first node may be unable to reach itself.
    const mayBeFirst = this.founder === null || this.founder === instance
    const undecided = others.filter(({ nodes }) => nodes[0]?.founder !== instance)
    if (mayBeFirst && undecided.length === 0) return { forms: true }
    assertAllRespond(answers)
    const awaited = mayBeFirst
      ? `${undecided.map(({ entry }) => entry).join(' and ')} must accept this node as the first`
      : `${first.entry} has not created the cluster yet`
    throw new Error(`${awaited}; if this lasts, restart all nodes with the same CHANGEWELL_PEERS, in the same order`)
  }

  async #ask (entry: JoinEntry, signal: AbortSignal): Promise<Answer> {
    const { identify, names = commonResolver } = this.#options
    const { candidates, errors } = await candidatesOf(entry, names, signal)
    const nodes = new Map<string, Identity>()
    for (const result of await Promise.allSettled(candidates.map(({ peerAddress }) => identify(peerAddress)))) {
      if (result.status === 'fulfilled') nodes.set(result.value.instance, result.value)
      else errors.push((result.reason as Error).message)
    }
    return { entry: entry.text, nodes: [...nodes.values()], errors }
  }
}

/** Otherwise, an empty node could answer in the place of a node that has data. */
function assertOneNodeEach (answers: readonly Answer[]): void {
  const fix = 'list each node once in CHANGEWELL_PEERS, with an address of its own'
  const entries = new Map<string, string>()
  for (const { entry, nodes } of answers) {
    if (nodes.length > 1) throw new Error(`${entry} leads to several nodes; ${fix}`)
    for (const { instance } of nodes) {
      if (entries.has(instance)) throw new Error(`${entries.get(instance)} and ${entry} are the same node; ${fix}`)
      entries.set(instance, entry)
    }
  }
}

function assertAllRespond (answers: readonly Answer[]): void {
  const silent = answers.filter(({ nodes }) => nodes.length === 0)
  if (silent.length === 0) return
  const reasons = silent.map(({ entry, errors }) => `${entry} is unreachable: ${errors.join(', ')}`)
  throw new Error(`a new cluster needs all nodes in CHANGEWELL_PEERS, but ${reasons.join('; ')}`)
}

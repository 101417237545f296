import { isIP, isIPv6 } from 'node:net'
import { isWildcard, joinAddress, splitAddress } from './address.ts'
import { candidatesOf, readJoinList, readPeerList, mergeLookups } from './join-list.ts'
import { commonResolver, NameResolver, type NameSystem } from './names.ts'
import { sourceAddressFor, isLoopback, rankedAddresses, type OwnAddress } from './own-address.ts'
import {
  DiscoveryError, type Advertised, type Candidate, type Claim, type Listening, type Provider, type ProviderContext,
} from './provider.ts'

export interface RawSettings {
  /** CHANGEWELL_JOIN. */
  join: string
  /** CHANGEWELL_PEERS. With this list, the nodes decide among themselves, and do not call `claim`. */
  peers?: string
}

/**
 * Finds peers with a list of addresses and DNS. Without a list, the node creates a cluster. The address of this
 * node comes from the interfaces and routes of the machine.
 */
export default async function openRaw (
  { settings, logger }: ProviderContext<RawSettings>, system?: NameSystem
): Promise<Provider> {
  const peers = readPeerList(settings.peers ?? '')
  const entries = peers.length > 0 ? peers : readJoinList(settings.join)
  const setting = entries[0]?.setting ?? 'CHANGEWELL_JOIN'
  const names = system === undefined ? commonResolver : new NameResolver(system)
  let reportedErrors = ''

  return {
    name: 'raw',
    decidesAlone: peers.length === 0,

    async claim (_proposed, signal): Promise<Claim> {
      signal.throwIfAborted()
      if (entries.length === 0) return { forms: true }
      return { forms: false, clusterId: null, reason: `this node joins the cluster at ${textOf(entries)} (${setting})` }
    },

    candidates,

    async resolve (_id, signal) {
      signal.throwIfAborted()
      return null
    },

    watch: () => () => {},

    async publish (_self, signal) {
      signal.throwIfAborted()
    },

    async advertise (listening, signal) {
      return await ownAddresses(listening, await peerHosts(listening.members, signal), setting)
    },

    async close () {},
  }

  async function candidates (signal: AbortSignal): Promise<Candidate[]> {
    const all = mergeLookups(await Promise.all(entries.map((entry) => candidatesOf(entry, names, signal))))
    signal.throwIfAborted()
    const found = all.candidates
    const errors = all.errors.join('; ')
    if (errors !== '' && found.length === 0) throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `${errors} (${setting})`)
    if (errors !== reportedErrors && errors !== '') logger.warn({ errors }, `failed to resolve some addresses in ${setting}`)
    reportedErrors = errors
    return [...new Map(found.map((candidate) => [candidate.peerAddress, candidate])).values()]
  }

  /** Returns the IP addresses of other nodes. The route to these addresses determines the address of this node. */
  async function peerHosts (members: readonly string[], signal: AbortSignal): Promise<string[]> {
    const hosts = members.map((address) => splitAddress(address).host)
    const known = hosts.filter((host) => isIP(host) !== 0)
    try {
      const found = (await candidates(signal)).map(({ peerAddress }) => splitAddress(peerAddress).host)
      // Many systems resolve their own name to a loopback address, which says nothing about the route to the others.
      const knowsOnlyItself = peers.length > 0 && reportedErrors !== '' && found.every(isLoopback)
      if (knowsOnlyItself) throw new Error(reportedErrors)
      return [...known, ...found]
    } catch (error) {
      signal.throwIfAborted()
      // A restarted member can use the addresses of the members that it already knows. A new node knows no members, so
      // its lookup must succeed.
      if (hosts.length > 0) return known
      const reason = `cannot determine the address of this node, because the peers in ${setting} cannot be resolved: ${(error as Error).message}`
      throw new DiscoveryError('DISCOVERY_UNAVAILABLE', reason, { cause: error })
    }
  }
}

/**
 * Returns the addresses of this node from which it reaches its peers.
 *
 * @param peers IP addresses
 * @param setting the source of the peers, for messages
 */
export async function ownAddresses (
  { peer, api }: Listening, peers: readonly string[], setting: string
): Promise<Advertised> {
  const { host, reason } = await ownHost(peer.host, peers, setting)
  return {
    peerAddress: joinAddress(host, peer.port),
    apiAddress: joinAddress(isWildcard(api.host) ? host : api.host, api.port),
    reason,
  }
}

/** Returns the host to advertise for a node with this listen address. */
async function ownHost (listenHost: string, peers: readonly string[], setting: string): Promise<OwnAddress> {
  const remotePeer = peers.find((address) => !isLoopback(address))
  if (!isWildcard(listenHost)) {
    if (isLoopback(listenHost) && remotePeer !== undefined) {
      throw new DiscoveryError('DISCOVERY_SETTINGS', `CHANGEWELL_PEER_HOST is ${listenHost}, which ${remotePeer} (${setting}) ` +
        'cannot reach. Set CHANGEWELL_PEER_HOST to an address that other nodes can reach, or to 0.0.0.0 for all addresses.')
    }
    return { host: listenHost, reason: 'listen address' }
  }
  const families: ('IPv4' | 'IPv6')[] = listenHost === '::' ? ['IPv4', 'IPv6'] : ['IPv4']
  const reachable = peers.filter((address) => families.includes(isIPv6(address) ? 'IPv6' : 'IPv4'))
  const found = await sourceAddressFor(reachable) ?? (await rankedAddresses(families))[0]
  if (found !== undefined) return found
  return { host: '127.0.0.1', reason: 'this machine has no other address' }
}

function textOf (entries: readonly { text: string }[]): string {
  return entries.map(({ text }) => text).join(', ')
}

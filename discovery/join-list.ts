import { isIP } from 'node:net'
import { joinAddress, splitHostPort, type Address, type HostPort } from './address.ts'
import type { NameResolver } from './names.ts'
import { DiscoveryError, type Candidate } from './provider.ts'

/** One entry of a list of addresses. A missing port comes from SRV records, or is the default port. */
export interface JoinEntry extends HostPort {
  text: string
  /** The name of the setting, for messages. */
  setting: string
}

/** Default value of CHANGEWELL_PEER_PORT. */
export const defaultPeerPort = 9001

/**
 * Parses a list of addresses. Returns an empty list if the setting is empty.
 *
 * @throws DiscoveryError when an entry is invalid or the text contains only commas
 */
export function readJoinList (join: string, setting = 'CHANGEWELL_JOIN'): JoinEntry[] {
  const texts = join.split(',').map((text) => text.trim()).filter((text) => text !== '')
  const entries = texts.map((text) => entryOf(text, setting))
  if (join !== '' && entries.length === 0) {
    throw new DiscoveryError('DISCOVERY_SETTINGS', `${setting} is "${join}", which contains no address. Set it to a comma-separated list ` +
      'such as 10.0.0.7:9001,members.example.org:9001, or unset it to create a new cluster.')
  }
  return entries
}

/**
 * Parses CHANGEWELL_PEERS. A single name could stand for several nodes, each of which finds only itself at first.
 *
 * @throws DiscoveryError
 */
export function readPeerList (peers: string): JoinEntry[] {
  const entries = readJoinList(peers, 'CHANGEWELL_PEERS')
  if (entries.length !== 1) return entries
  throw new DiscoveryError('DISCOVERY_SETTINGS', 'CHANGEWELL_PEERS contains only one address. List each node of the cluster, ' +
    'including this one, or unset it for a single node.')
}

/** The resolved addresses of an entry, and the errors of failed lookups. */
export interface LookupResult {
  candidates: Candidate[]
  errors: string[]
}

/** Resolves an entry to all addresses of its name, or of its SRV records. */
export async function candidatesOf (entry: JoinEntry, names: NameResolver, signal: AbortSignal): Promise<LookupResult> {
  try {
    const hosts = await hostsOf(entry, names, signal)
    return mergeLookups(await Promise.all(hosts.map((host) => addressesOf(host, entry, names, signal))))
  } catch (error) {
    return failedLookup(error, signal)
  }
}

export function mergeLookups (parts: readonly LookupResult[]): LookupResult {
  return { candidates: parts.flatMap(({ candidates }) => candidates), errors: parts.flatMap(({ errors }) => errors) }
}

/** @throws DiscoveryError */
async function hostsOf ({ host, port }: JoinEntry, names: NameResolver, signal: AbortSignal): Promise<Address[]> {
  if (port !== null) return [{ host, port }]
  if (isIP(host) !== 0) return [{ host, port: defaultPeerPort }]
  const services = await names.services(host, signal)
  if (services.length > 0) return services
  // A service name such as _changewell._tcp.example.org is not a host name.
  if (host.startsWith('_')) throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `the name ${host} has no SRV records`)
  return [{ host, port: defaultPeerPort }]
}

/**
 * Returns the error of a failed lookup instead of throwing it, so that the other hosts of the SRV records are still
 * used.
 */
async function addressesOf (
  { host, port }: Address, { text, setting }: JoinEntry, names: NameResolver, signal: AbortSignal
): Promise<LookupResult> {
  try {
    const addresses = await names.addresses(host, signal)
    const source = host === addresses[0] ? setting : `${text} in ${setting}`
    const candidates = addresses.map((each) => ({ peerAddress: joinAddress(each, port), id: null, source }))
    return { candidates, errors: [] }
  } catch (error) {
    return failedLookup(error, signal)
  }
}

function failedLookup (error: unknown, signal: AbortSignal): LookupResult {
  signal.throwIfAborted()
  return { candidates: [], errors: [(error as Error).message] }
}

function entryOf (text: string, setting: string): JoinEntry {
  try {
    return { text, setting, ...splitHostPort(text) }
  } catch (cause) {
    throw new DiscoveryError('DISCOVERY_SETTINGS', `${setting} contains the invalid address ${text}. Set it to a comma-separated ` +
      'list such as 10.0.0.7:9001,members.example.org:9001.', { cause })
  }
}

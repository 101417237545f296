import { isIP } from 'node:net'
import { joinAddress, splitHostPort, type Address, type HostPort } from './address.ts'
import type { NameResolver } from './names.ts'
import { DiscoveryError, type Candidate } from './provider.ts'

/** One entry of CHANGEWELL_JOIN. A missing port comes from SRV records, or is the default port. */
export interface JoinEntry extends HostPort {
  text: string
}

/** Default value of CHANGEWELL_PEER_PORT. */
export const defaultPeerPort = 9001

/**
 * Parses CHANGEWELL_JOIN. Returns an empty list if the setting is empty.
 *
 * @throws DiscoveryError when an entry is invalid or the text contains only commas
 */
export function readJoinList (join: string): JoinEntry[] {
  const entries = join.split(',').map((text) => text.trim()).filter((text) => text !== '').map(entryOf)
  if (join !== '' && entries.length === 0) {
    throw new DiscoveryError('DISCOVERY_SETTINGS', `CHANGEWELL_JOIN is "${join}", which contains no address. Set it to a comma-separated list ` +
      'such as 10.0.0.7:9001,members.example.org:9001, or unset it to create a new cluster.')
  }
  return entries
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
    return mergeLookups(await Promise.all(hosts.map((host) => addressesOf(host, entry.text, names, signal))))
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
  { host, port }: Address, text: string, names: NameResolver, signal: AbortSignal
): Promise<LookupResult> {
  try {
    const addresses = await names.addresses(host, signal)
    const source = host === addresses[0] ? 'CHANGEWELL_JOIN' : `${text} in CHANGEWELL_JOIN`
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

function entryOf (text: string): JoinEntry {
  try {
    return { text, ...splitHostPort(text) }
  } catch (cause) {
    throw new DiscoveryError('DISCOVERY_SETTINGS', `CHANGEWELL_JOIN contains the invalid address ${text}. Set it to a comma-separated ` +
      'list such as 10.0.0.7:9001,members.example.org:9001.', { cause })
  }
}

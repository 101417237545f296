import { isWildcard, joinAddress, splitHostPort, type HostPort } from '../../discovery/address.ts'
import { DiscoveryError, type Advertised, type Listening } from '../../discovery/provider.ts'

/**
 * The value of CHANGEWELL_ADVERTISE: an address for peers and, after a comma, an address for clients. The ports are
 * optional, and default to the listen ports.
 */
export interface Override {
  peer: HostPort | null
  api: HostPort | null
}

/** @throws DiscoveryError */
export function readOverride (text: string): Override {
  const parts = text.split(',').map((part) => part.trim())
  if (parts.length > 2) throw invalid(text, 'it has more than two parts')
  const [peer, api] = parts.map((part) => part === '' ? null : parseHostPort(text, part))
  const wildcard = [peer, api].find((address) => address != null && isWildcard(address.host))
  if (wildcard != null) throw invalid(text, `${wildcard.host} is a wildcard address, which other nodes cannot connect to`)
  return { peer: peer ?? null, api: api ?? null }
}

/** Applies the override. `found` is required only if the override has no address for peers. */
export function applyOverride (
  { peer, api }: Override, listening: Listening, found: Advertised | null
): Advertised {
  return {
    peerAddress: peer === null ? found!.peerAddress : joinAddress(peer.host, peer.port ?? listening.peer.port),
    apiAddress: api === null
      ? defaultApiAddress(peer!.host, listening)
      : joinAddress(api.host, api.port ?? listening.api.port),
    reason: 'CHANGEWELL_ADVERTISE',
  }
}

/**
 * Returns the listen address for clients. If the host is a wildcard address, uses the host of the peer address instead.
 */
function defaultApiAddress (peerHost: string, { api: { host, port } }: Listening): string {
  return joinAddress(isWildcard(host) ? peerHost : host, port)
}

function parseHostPort (text: string, part: string): HostPort {
  try {
    return splitHostPort(part)
  } catch (error) {
    throw invalid(text, (error as Error).message, error)
  }
}

function invalid (text: string, reason: string, cause?: unknown): DiscoveryError {
  return new DiscoveryError('DISCOVERY_SETTINGS', `CHANGEWELL_ADVERTISE is ${text}: ${reason}. Set it to the address for ` +
    'other nodes and, after a comma, the address for clients, such as 10.0.0.7:9001,10.0.0.7:9000.', { cause })
}

import { BlockList, isIP, isIPv6 } from 'node:net'

/** Functions for addresses in the form host:port, with an IPv6 host in brackets. */

const wildcards = new BlockList()
wildcards.addAddress('0.0.0.0')
wildcards.addAddress('::', 'ipv6')

export interface Address {
  host: string
  port: number
}

/**
 * Returns the host without brackets, as `net.connect` expects it.
 *
 * @throws RangeError when the text is not a valid address
 */
export function splitAddress (address: string): Address {
  const match = /^(?:\[([^[\]]+)\]|([^\s:/?#@[\]]+)):(\d{1,5})$/.exec(address)
  const port = Number(match?.[3])
  const isAddress = match !== null && port > 0 && port <= 65535 && (match[1] === undefined || isIPv6(match[1]))
  if (!isAddress) throw new RangeError(`invalid address ${address}; expected host:port, or [host]:port for IPv6`)
  return { host: match[1] ?? match[2]!, port }
}

export interface HostPort {
  host: string
  /** Null if the text has no port. */
  port: number | null
}

/** Like `splitAddress`, but the port is optional. */
export function splitHostPort (text: string): HostPort {
  const bare = /^\[([^[\]]+)\]$/.exec(text)?.[1] ?? text
  try {
    // If adding a port makes the text a valid address, the text is a host without a port.
    if (splitAddress(joinAddress(bare, 1)).host === bare) return { host: bare, port: null }
  } catch {}
  return splitAddress(text)
}

export function joinAddress (host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Returns true if the host is a wildcard address (0.0.0.0 or ::), in any notation. */
export function isWildcard (host: string): boolean {
  return isIP(host) !== 0 && wildcards.check(host, isIPv6(host) ? 'ipv6' : 'ipv4')
}

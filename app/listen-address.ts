import { lookup } from 'node:dns/promises'
import { createServer, isIPv6 } from 'node:net'
import { isWildcard } from '../discovery/address.ts'

/**
 * Returns the IP address to listen on. `::` means all IPv4 and IPv6 addresses, so it becomes 0.0.0.0 on a kernel
 * without IPv6.
 */
export async function listenAddress (host: string): Promise<string> {
  const { address } = await lookup(host)
  return isIPv6(address) && isWildcard(address) && !await hasIpv6Sockets() ? '0.0.0.0' : address
}

/** If IPv6 is only switched off with sysctl, the error is EADDRNOTAVAIL, and `::` still accepts IPv4 connections. */
function hasIpv6Sockets (): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', ({ code }: NodeJS.ErrnoException) => resolve(code !== 'EAFNOSUPPORT'))
    server.listen(0, '::1', () => {
      server.close()
      resolve(true)
    })
  })
}

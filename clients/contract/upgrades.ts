import { subscribe } from 'node:diagnostics_channel'
import type { IncomingMessage } from 'node:http'

/**
 * - `pass`: a proxy forwards WebSockets.
 * - `drop`: it removes the header `Upgrade`, so that the node sends a plain stream.
 * - `hide`: it also removes the offer of a WebSocket, so that the node looks like 0.4.0.
 */
export type Upgrades = 'pass' | 'drop' | 'hide'

/** For the proxies of all cases that do not depend on a transport. See "Transports" in README.md. */
export function defaultUpgrades (): Upgrades {
  const { CONTRACT_UPGRADES: value = 'drop' } = process.env
  if (value !== 'pass' && value !== 'drop') throw new Error('CONTRACT_UPGRADES must be "pass" or "drop"')
  return value
}

/** With `CONTRACT_UPGRADES=drop`, no node in this process sees a request for a WebSocket. */
export function applyUpgradesToNodes (): void {
  subscribe('http.server.request.start', (message) => {
    if (process.env.CONTRACT_UPGRADES === 'drop') delete (message as { request: IncomingMessage }).request.headers.upgrade
  })
}

import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { retry } from '../../lib/retry.ts'
import { splitAddress } from '../../discovery/address.ts'
import { isLoopback } from '../../discovery/own-address.ts'
import type { Advertised, DiscoveryError, DiscoveryLogger, Listening, Provider, Self } from '../../discovery/provider.ts'
import { applyOverride, type Override } from './override.ts'

export interface Discovery extends Omit<Provider, 'advertise' | 'publish'> {
  /**
   * Determines the advertised addresses. If the provider fails, passes the reason to `onWaiting` and tries again.
   *
   * @throws DiscoveryError if a setting is wrong
   */
  advertise: (listening: Listening, signal: AbortSignal, onWaiting: (reason: string) => void) => Promise<Advertised>
  /** Publishes this node in the background and retries until it succeeds. A later call replaces the published data. */
  publish: (self: Self) => void
}

const backoffMaxMs = 30_000

/**
 * Wraps the selected provider. Retries `advertise` and `publish`, and applies CHANGEWELL_ADVERTISE.
 *
 * @param provider a plain object from `openChecked`, which validates its results
 */
export function createDiscovery (provider: Provider, override: Override, logger: DiscoveryLogger): Discovery {
  const closing = new AbortController()
  let latest: Self | null = null
  let publishing: Promise<void> | null = null
  return { ...provider, advertise, publish, close }

  async function advertise (
    listening: Listening, signal: AbortSignal, onWaiting: (reason: string) => void
  ): Promise<Advertised> {
    const onFailure = (error: Error, isNew: boolean): void => {
      if ((error as DiscoveryError).code === 'DISCOVERY_SETTINGS') throw error
      if (!isNew) return
      onWaiting(`the node cannot determine its own address yet: ${error.message}`)
      logger.warn({ err: error }, 'failed to determine the address of this node, retrying')
    }
    const found = override.peer !== null
      ? null
      : await retry(() => provider.advertise(listening, signal), { maxMs: backoffMaxMs, signal, onFailure })
    const isOverridden = override.peer !== null || override.api !== null
    const advertised = isOverridden ? applyOverride(override, listening, found) : found!
    // Log a loopback address only at `debug`. A loopback address is the default. At level `info`, each local start
    // would print this line after the banner.
    const { host } = splitAddress(advertised.peerAddress)
    const isLocal = isIP(host) !== 0 && isLoopback(host)
    logger[isLocal ? 'debug' : 'info'](advertised, 'advertising addresses')
    return advertised
  }

  function publish (self: Self): void {
    if (isDeepStrictEqual(self, latest)) return
    latest = self
    publishing ??= publishLatest().finally(() => { publishing = null })
  }

  async function close (): Promise<void> {
    closing.abort()
    await publishing
    await provider.close().catch((error: Error) => logger.warn({ err: error }, 'failed to close the discovery provider'))
  }

  async function publishLatest (): Promise<void> {
    const { signal } = closing
    const onFailure = (err: Error, isNew: boolean): void => {
      if (isNew) logger.warn({ err }, 'failed to publish this node to discovery, retrying')
    }
    let published: Self | null = null
    while (published !== latest && !signal.aborted) {
      // Retry even after an error about a setting, because an operator may fix the cause without restarting the node.
      await retry(async () => {
        const self = latest!
        await provider.publish(self, signal)
        published = self
      }, { maxMs: backoffMaxMs, signal, onFailure }).catch(() => {})
    }
  }
}

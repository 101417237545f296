import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { retry } from '../../lib/retry.ts'
import { splitAddress } from '../../discovery/address.ts'
import { isLoopback } from '../../discovery/own-address.ts'
import type {
  Advertised, Candidate, Claim, DiscoveryError, DiscoveryLogger, Listening, Proposed, Provider, Self,
} from '../../discovery/provider.ts'
import { applyOverride, type Override } from './override.ts'

export interface DiscoveryOptions {
  /** A provider from `openChecked`, which validates its results. */
  provider: Provider
  override: Override
  logger: DiscoveryLogger
}

const backoffMaxMs = 30_000

/** Wraps the selected provider. Retries `advertise` and `publish`, and applies CHANGEWELL_ADVERTISE. */
export class Discovery {
  readonly #options: DiscoveryOptions
  readonly #closing = new AbortController()
  #self: Self | null = null
  #publishing: Promise<void> | null = null

  constructor (options: DiscoveryOptions) {
    this.#options = options
  }

  get name (): string {
    return this.#options.provider.name
  }

  get decidesAlone (): boolean {
    return this.#options.provider.decidesAlone
  }

  claim (proposed: Proposed, signal: AbortSignal): Promise<Claim> {
    return this.#options.provider.claim(proposed, signal)
  }

  candidates (signal: AbortSignal): Promise<Candidate[]> {
    return this.#options.provider.candidates(signal)
  }

  resolve (id: string, signal: AbortSignal): Promise<string | null> {
    return this.#options.provider.resolve(id, signal)
  }

  /**
   * Returns true if the node is gone permanently. Always returns false if the provider cannot detect lost nodes.
   * CHANGEWELL_REMOVE_GONE_SECONDS requires a provider that can detect lost nodes.
   */
  async isGone (id: string, signal: AbortSignal): Promise<boolean> {
    return await this.#options.provider.isGone?.(id, signal) ?? false
  }

  watch (changed: () => void): () => void {
    return this.#options.provider.watch(changed)
  }

  /**
   * Determines the advertised addresses. If the provider fails, passes the reason to `onWaiting` and tries again.
   *
   * @throws DiscoveryError if a setting is wrong
   */
  async advertise (
    listening: Listening, signal: AbortSignal, onWaiting: (reason: string) => void
  ): Promise<Advertised> {
    const { provider, override, logger } = this.#options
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

  /** Publishes this node in the background and retries until it succeeds. A later call replaces the published data. */
  publish (self: Self): void {
    if (isDeepStrictEqual(self, this.#self)) return
    this.#self = self
    this.#publishing ??= this.#publish().finally(() => { this.#publishing = null })
  }

  async close (): Promise<void> {
    const { provider, logger } = this.#options
    this.#closing.abort()
    await this.#publishing
    await provider.close().catch((error: Error) => logger.warn({ err: error }, 'failed to close the discovery provider'))
  }

  async #publish (): Promise<void> {
    const { provider, logger } = this.#options
    const { signal } = this.#closing
    const onFailure = (err: Error, isNew: boolean): void => {
      if (isNew) logger.warn({ err }, 'failed to publish this node to discovery, retrying')
    }
    let published: Self | null = null
    while (published !== this.#self && !signal.aborted) {
      // Retry even after an error about a setting, because an operator may fix the cause without restarting the node.
      await retry(async () => {
        const self = this.#self!
        await provider.publish(self, signal)
        published = self
      }, { maxMs: backoffMaxMs, signal, onFailure }).catch(() => {})
    }
  }
}

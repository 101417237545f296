import { lookup, Resolver } from 'node:dns/promises'
import { isIP, type LookupFunction } from 'node:net'
import { runBackgroundJob } from '../lib/pacing/thread-pool.ts'
import { DiscoveryError } from './provider.ts'
import { untilAborted, withDeadline } from '../lib/deadline.ts'

/** Functions for DNS lookups. Tests replace them. */
export interface NameSystem {
  /** Returns all addresses of a name. Uses the search domains and the hosts file of the system. */
  addresses: (name: string) => Promise<string[]>
  /** Returns the SRV records of a name (RFC 2782), or an empty list. */
  services: (name: string) => Promise<Service[]>
}

export interface Service {
  host: string
  port: number
  priority: number
  weight: number
}

/** Timeout for one lookup. The caller retries later. */
const timeoutMs = 5000

/** Resolves one name at a time, because each system lookup occupies a thread that other background jobs also need. */
export class NameResolver {
  readonly #system: NameSystem
  readonly #pending = new Map<string, Promise<string[]>>()
  #queue: Promise<unknown> = Promise.resolve()

  constructor (system?: NameSystem) {
    this.#system = system ?? systemNames()
  }

  /**
   * Returns all addresses of a name. Returns an IP address unchanged.
   *
   * @throws DiscoveryError
   */
  async addresses (name: string, signal: AbortSignal): Promise<string[]> {
    if (isIP(name) !== 0) return [name]
    const addresses = await waitForLookup(this.lookUp(name), name, signal)
    if (addresses.length === 0) throw unavailable(name, 'has no address')
    return addresses
  }

  /** Like `addresses`, but has no timeout and throws the error of the system. Concurrent callers share one lookup. */
  lookUp (name: string): Promise<string[]> {
    let found = this.#pending.get(name)
    if (found === undefined) {
      found = this.#queue.then(() => this.#system.addresses(name)).finally(() => { this.#pending.delete(name) })
      this.#pending.set(name, found)
      this.#queue = found.catch(() => {})
    }
    return found
  }

  /**
   * Returns the SRV records of a name, sorted by priority.
   *
   * @throws DiscoveryError when the lookup fails; a name without records is not an error
   */
  async services (name: string, signal: AbortSignal): Promise<Service[]> {
    const found = await waitForLookup(this.#system.services(name), name, signal)
    return found.sort((a, b) => a.priority - b.priority || b.weight - a.weight)
  }
}

/** All system lookups of this process share this resolver, which runs one lookup at a time. */
export const commonResolver = new NameResolver()

/** Lookup function for `net.connect` that uses the shared resolver. */
export const serialLookup = lookupFunction((name) => commonResolver.addresses(name, AbortSignal.timeout(timeoutMs)))

/** Like `serialLookup`, for requests that have their own timeout. */
export const serialLookupWithoutTimeout = lookupFunction((name) => commonResolver.lookUp(name))

function lookupFunction (resolve: (name: string) => Promise<string[]>): LookupFunction {
  return (name, options, done) => {
    resolve(name).then((addresses) => {
      const found = addresses.map((address) => ({ address, family: isIP(address) }))
      const matching = found.filter(({ family }) => [0, undefined, family].includes(familyOf(options.family)))
      if (matching.length === 0) return done(new Error(`${name} has no IPv${options.family} address`), [])
      if (options.all === true) done(null, matching)
      else done(null, matching[0]!.address, matching[0]!.family)
    }, (error: Error) => done(error, []))
  }
}

function familyOf (family: number | 'IPv4' | 'IPv6' | undefined): number | undefined {
  return typeof family === 'string' ? Number(family.slice(-1)) : family
}

async function waitForLookup<Result> (found: Promise<Result>, name: string, signal: AbortSignal): Promise<Result> {
  signal.throwIfAborted()
  try {
    return await withDeadline(timeoutMs, signal, (limited) => untilAborted(found, limited))
  } catch (error) {
    if (signal.aborted) throw new Error('the DNS lookup was aborted', { cause: signal.reason })
    const isLate = (error as Error).name === 'TimeoutError'
    if (isLate) throw unavailable(name, `was not resolved within ${timeoutMs} ms; check the DNS server`)
    throw unavailable(name, reasonOf(error as NodeJS.ErrnoException), error)
  }
}

function reasonOf ({ code, message }: NodeJS.ErrnoException): string {
  switch (code) {
    case 'ENOTFOUND':
    case 'ENODATA': return 'does not exist'
    case 'EAI_AGAIN':
    case 'ETIMEOUT':
    case 'ESERVFAIL':
    case 'ECONNREFUSED': return `could not be resolved: the DNS server does not respond (${code})`
    default: return `could not be resolved: ${message}`
  }
}

function unavailable (name: string, reason: string, cause?: unknown): DiscoveryError {
  return new DiscoveryError('DISCOVERY_UNAVAILABLE', `the name ${name} ${reason}`, { cause })
}

function systemNames (): NameSystem {
  const resolver = new Resolver({ timeout: 2000, tries: 2 })
  return {
    async addresses (name) {
      const found = await runBackgroundJob(() => lookup(name, { all: true, order: 'verbatim' }))
      return [...new Set(found.map(({ address }) => address))]
    },
    async services (name) {
      try {
        const found = await resolver.resolveSrv(name)
        return found.map(({ name: host, ...rest }) => ({ host, ...rest }))
      } catch (error) {
        if (['ENOTFOUND', 'ENODATA'].includes((error as NodeJS.ErrnoException).code ?? '')) return []
        throw error
      }
    },
  }
}

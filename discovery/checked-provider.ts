import { inspect } from 'node:util'
import { isWildcard, splitAddress } from './address.ts'
import { untilAborted, withDeadline } from '../lib/deadline.ts'
import { DiscoveryError, isDiscoveryError, type Provider } from './provider.ts'

/** Timeout for a call. The caller repeats a failed call. */
const callTimeoutMs = 30_000

/** Timeout for closing the provider on shutdown. */
const closeTimeoutMs = 5000

/** The valid results of each method: a description for error messages, and a function that checks a result. */
const expectations = {
  open: { expected: 'an object with the method candidates', isValid: (result: unknown) => Object(result) === result },
  claim: { expected: '{ forms: true }, or { forms: false, clusterId, reason } with 16 hex digits or null as the id', isValid: isClaim },
  candidates: { expected: 'a list of { peerAddress, id, source } with host:port as the address, and 16 hex digits or null as the id', isValid: isCandidates },
  resolve: { expected: 'host:port or null', isValid: (result: unknown) => result === null || isAddress(result) },
  isGone: { expected: 'true or false', isValid: isBoolean },
  readyIds: { expected: 'a list of ids with 16 hex digits', isValid: (result: unknown) => Array.isArray(result) && result.every(isIdOrNull) },
  publish: { expected: 'any result', isValid: () => true },
  advertise: { expected: '{ peerAddress, apiAddress, reason } with host:port as addresses, and no 0.0.0.0 or ::', isValid: isAdvertised },
  close: { expected: 'any result', isValid: () => true },
}

/**
 * Opens a provider and checks all its results, because providers can be external code. Each call has a timeout.
 *
 * @throws DiscoveryError
 */
export async function openChecked (name: string, open: () => Promise<Provider>): Promise<Provider> {
  const label = `${name} (CHANGEWELL_DISCOVERY)`
  const provider = await checkedCall(label, 'open', neverAborted(), callTimeoutMs, open)
  const missing = missingMembers(provider)
  if (missing.length === 0) return checkedProvider(provider)
  throw new DiscoveryError('DISCOVERY_SETTINGS', `discovery provider ${label} lacks ${missing.join(', ')}. A provider ` +
    'that only lists addresses needs just candidates(), and has no claim(). See docs/operating/discovery.md.')
}

/**
 * Wraps a provider. Converts unexpected errors and invalid results to a DiscoveryError that names the provider and the
 * method.
 */
export function checkedProvider (provider: Provider, msMax = callTimeoutMs): Provider {
  const { name, decidesAlone } = provider
  const run = <Result>(
    method: keyof typeof expectations, signal: AbortSignal, call: (signal: AbortSignal) => Promise<Result>
  ): Promise<Result> => checkedCall(name, method, signal, msMax, call)
  return {
    name,
    decidesAlone,
    claim: (proposed, signal) => run('claim', signal, (each) => provider.claim(proposed, each)),
    candidates: (signal) => run('candidates', signal, (each) => provider.candidates(each)),
    resolve: (id, signal) => run('resolve', signal, (each) => provider.resolve(id, each)),
    ...(provider.isGone === undefined
      ? {}
      : { isGone: (id, signal) => run('isGone', signal, (each) => provider.isGone!(id, each)) }),
    ...(provider.readyIds === undefined
      ? {}
      : { readyIds: (signal) => run('readyIds', signal, (each) => provider.readyIds!(each)) }),
    watch (changed) {
      const stop = provider.watch(changed) as unknown
      if (typeof stop !== 'function') throw invalidResult(name, 'watch', stop, 'a function that stops watching')
      return () => { stop() }
    },
    publish: (self, signal) => run('publish', signal, (each) => provider.publish(self, each)),
    advertise: (listening, signal) => run('advertise', signal, (each) => provider.advertise(listening, each)),
    close: () => checkedCall(name, 'close', neverAborted(), Math.min(msMax, closeTimeoutMs), () => provider.close()),
  }
}

/** Runs a call and checks its result. Rejects on abort or timeout even if the provider ignores the signal. */
async function checkedCall<Result> (
  name: string, method: keyof typeof expectations, signal: AbortSignal, msMax: number,
  call: (signal: AbortSignal) => Promise<Result>
): Promise<Result> {
  signal.throwIfAborted()
  const { expected, isValid } = expectations[method]
  let result: Result
  try {
    result = await withDeadline(msMax, signal, (limited) => untilAborted((async () => await call(limited))(), limited))
  } catch (error) {
    signal.throwIfAborted()
    if (isDiscoveryError(error)) throw error
    const reason = error instanceof Error ? error.message || error.name : inspect(error)
    throw new DiscoveryError('DISCOVERY_UNAVAILABLE', `discovery provider ${name} failed in ${method}: ${reason}`, { cause: error })
  }
  if (!isValid(result)) throw invalidResult(name, method, result, expected)
  return result
}

function invalidResult (name: string, method: string, result: unknown, expected: string): DiscoveryError {
  const text = inspect(result, { breakLength: Infinity, maxArrayLength: 5, maxStringLength: 100 })
  return new DiscoveryError('DISCOVERY_UNAVAILABLE', `discovery provider ${name} returned ${text} from ${method}, expected ${expected}`)
}

/** Returns a signal that never aborts, for calls that only a timeout can end. */
function neverAborted (): AbortSignal {
  return new AbortController().signal
}

function missingMembers (provider: Provider): string[] {
  const methods: Array<keyof Provider> = ['claim', 'candidates', 'resolve', 'watch', 'publish', 'advertise', 'close']
  if (provider.isGone !== undefined) methods.push('isGone')
  return [
    ...isText(provider.name) ? [] : ['name (a text)'],
    ...isBoolean(provider.decidesAlone) ? [] : ['decidesAlone (true or false)'],
    ...methods.filter((method) => typeof provider[method] !== 'function').map((method) => `${method}()`),
  ]
}

function isClaim (result: unknown): boolean {
  const { forms, clusterId, reason } = (result ?? {}) as Record<string, unknown>
  return forms === true || (forms === false && isIdOrNull(clusterId) && isText(reason))
}

function isCandidates (result: unknown): boolean {
  return Array.isArray(result) && result.every((each: unknown) => {
    const { peerAddress, id, source } = (each ?? {}) as Record<string, unknown>
    return isAddress(peerAddress) && isIdOrNull(id) && isText(source)
  })
}

function isAdvertised (result: unknown): boolean {
  const { peerAddress, apiAddress, reason } = (result ?? {}) as Record<string, unknown>
  return isText(reason) && [peerAddress, apiAddress].every((address) => (
    isAddress(address) && !isWildcard(splitAddress(address).host)))
}

function isAddress (value: unknown): value is string {
  try {
    return typeof value === 'string' && splitAddress(value).port > 0
  } catch {
    return false
  }
}

function isIdOrNull (value: unknown): boolean {
  return value === null || (typeof value === 'string' && /^[0-9a-f]{16}$/.test(value))
}

function isText (value: unknown): boolean {
  return typeof value === 'string' && value !== ''
}

function isBoolean (value: unknown): boolean {
  return typeof value === 'boolean'
}

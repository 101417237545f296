import { inspect } from 'node:util'
import { warnOnce } from './warn.ts'

/** The requests that a program has served since its start, without probes and scrapes. Counters only rise. */
export interface RequestCounts {
  total: number
  /** Those with a status from 500. Default: 0. */
  failed?: number | undefined
  /** Those with a status from 400 to 499. Default: 0. */
  refused?: number | undefined
  /** Those that took over a second. Default: 0. */
  slow?: number | undefined
}

export type CountRequests = () => RequestCounts | undefined

const advice = 'The function "consumer.requests" has failed, so rollouts cannot judge this instance by its requests. ' +
  'It must return an object such as { total: 120, failed: 2, refused: 5, slow: 0 }, or undefined'

/** Returns the counters in the form that a node accepts, or undefined. Never throws. */
export function readCounts (count: CountRequests): RequestCounts | undefined {
  try {
    return checked(count())
  } catch (error) {
    warnOnce(count, advice, error)
    return undefined
  }
}

function checked (counts: RequestCounts | null | undefined): RequestCounts | undefined {
  if (counts === undefined || counts === null) return undefined
  if (counts instanceof Promise) {
    // An unhandled rejection would end the program.
    counts.catch(() => {})
    throw new TypeError('It returned a promise. Remove "async", and return the counters from memory.')
  }
  if (typeof counts !== 'object') throw new TypeError(`It returned ${inspect(counts)}.`)
  const total = counterOf('total', counts.total)
  // Counters from several sources can be read at different moments.
  const part = (name: keyof RequestCounts): number => Math.min(total, counterOf(name, counts[name] ?? 0))
  return { total, failed: part('failed'), refused: part('refused'), slow: part('slow') }
}

function counterOf (name: string, value: unknown): number {
  if (typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER) return Math.floor(value)
  throw new TypeError(`"${name}" must be a number from 0 to 2^53-1, but it is ${inspect(value)}.`)
}

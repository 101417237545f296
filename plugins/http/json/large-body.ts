import { setImmediate } from 'node:timers/promises'
import { nextTurn } from '../../../lib/pacing/slices.ts'
import { EnvelopeParser, type EnvelopeLimits } from '../../../model/json/envelope.ts'

/** Parsing this many bytes takes up to 10 ms, if they consist of tiny values. */
const sliceBytes = 64 * 1024

/** A body that is parsed in slices, so that heartbeats and other requests run in between (docs/decisions/0079). */
export class LargeBody {
  readonly #bytes: Buffer
  readonly #limits: EnvelopeLimits

  constructor (bytes: Buffer, limits: EnvelopeLimits) {
    this.#bytes = bytes
    this.#limits = limits
  }

  /** @throws Problem INVALID_JSON, INVALID_FIELD */
  async parse (): Promise<unknown> {
    const parser = new EnvelopeParser(this.#bytes, this.#limits)
    // The work before and after the parser also grows with the body, so it gets its own turns.
    await nextTurn()
    while (!parser.advance(sliceBytes)) await setImmediate()
    await setImmediate()
    return parser.value
  }
}

/**
 * Parses a small body at once. Returns a `LargeBody` for all other bodies.
 *
 * @throws Problem INVALID_JSON, INVALID_FIELD
 */
export function parseIfSmall (bytes: Buffer, limits: EnvelopeLimits): unknown {
  if (bytes.length > sliceBytes) return new LargeBody(bytes, limits)
  const parser = new EnvelopeParser(bytes, limits)
  parser.advance(bytes.length)
  return parser.value
}

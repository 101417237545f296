/** The parts of a stream that shedding uses. */
export interface Movable {
  readonly canMove: boolean
  readonly hasEnded: boolean
  askToMove: (load: string) => void
}

/** A node with fewer streams does not ask its peers. */
export const streamsMin = 4

/** A round asks at most this many streams, or this part of all. */
const roundMax = { streams: 30, part: 0.02 }

/** Spreads the requests evenly over the streams. The oldest ones are often those that cannot leave. */
const goldenStep = 0.618034

/**
 * Returns true if a node with `own` streams should accept one from a node with `other` streams. The margin prevents
 * readers from moving back and forth, and makes a node refuse its own readers.
 */
export function isEmptier (own: number, other: number): boolean {
  return other - own > Math.max(2, other / 10)
}

/** Asks readers to move while this node has clearly more than another one. It never closes a stream. */
export class Shedder {
  /** A reader that stays is asked again after twice as many rounds. It may know only this node. */
  readonly #stays = new WeakMap<Movable, { pause: number, nextRound: number }>()
  #asked: Movable[] = []
  #round = 0
  /** The position of the last request in the list of streams, from 0 to 1. */
  #place = 0

  /**
   * @param peers the numbers of streams on the other nodes that accept readers
   * @param isOutOfService true asks all readers to leave, over time
   */
  runRound (streams: Movable[], peers: number[], isOutOfService: boolean): void {
    const moved = this.#asked.filter((stream) => stream.hasEnded).length
    const round = ++this.#round
    const count = Math.min(
      peers.length === 0 ? 0 : isOutOfService ? streams.length : excessOf(streams.length, peers),
      Math.max(roundMax.streams, streams.length * roundMax.part),
      // Each attempt costs a handshake, so the pace grows only while readers really move.
      1 + 6 * moved
    )
    this.#asked = []
    const due = streams.filter((stream) => stream.canMove && round >= (this.#stays.get(stream)?.nextRound ?? 0))
    while (this.#asked.length < count && due.length > 0) {
      this.#place = (this.#place + goldenStep) % 1
      const stream = due.splice(Math.floor(this.#place * due.length), 1)[0]!
      const pause = this.#stays.get(stream)?.pause ?? 1
      this.#stays.set(stream, { pause: 2 * pause, nextRound: round + pause })
      this.#asked.push(stream)
      stream.askToMove(isOutOfService ? 'all' : String(streams.length))
    }
  }
}

/** Returns the number of streams above the mean, or 0 if no peer has at least 15 % fewer. */
function excessOf (own: number, peers: number[]): number {
  if (own - Math.min(...peers) < Math.max(streamsMin, 0.15 * own)) return 0
  return own - peers.reduce((sum, each) => sum + each, own) / (peers.length + 1)
}

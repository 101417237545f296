import { setTimeout as sleep } from 'node:timers/promises'
import type { Feed } from '../feed.ts'
import type { FeedStream } from '../stream.ts'

export interface DrainOptions {
  feed: Feed
  /** The default is all streams and long polls. */
  only?: FeedStream[]
  durationMsMax: number
  /** Resolves to false if no other node accepts readers. */
  hasPeers: () => Promise<boolean>
  /** Ends a stream whose reader has not moved. */
  end: (stream: FeedStream) => void
}

const tickMs = 50
const peerCheckMs = 1000

/** Peers can be unready for a moment after the leadership transfer, or slow because of the new readers. */
const missedChecksMax = 3

const readersPerSecondMin = 60

/** The libraries give up an attempt after one second. */
const attemptMs = 1200

/** An attempt can reach this node again behind a load balancer, or a busy one. So the node repeats its request. */
const requestsMin = 3
const creditAtStart = 50

/**
 * Sends the readers of a node away at a steady pace. Readers that can move get the chance, and the others are
 * closed. Returns early if no other node could take them.
 */
export async function drain ({ feed, only, durationMsMax, hasPeers, end }: DrainOptions): Promise<void> {
  // Each attempt costs a handshake, and readers that know only this node always fail. So the moves of each owner pay
  // for its repetitions.
  const credits = new Map<string, number>()
  const creditOf = ({ owner }: FeedStream): number => credits.get(owner) ?? creditAtStart

  async function dismiss (stream: FeedStream): Promise<void> {
    for (let count = 1; stream.canMove && !stream.hasEnded; count++) {
      stream.askToMove('all')
      await sleep(attemptMs, undefined, { ref: false })
      if (!stream.hasEnded && creditOf(stream) <= (count < requestsMin ? 0 : creditAtStart)) break
      credits.set(stream.owner, creditOf(stream) + (stream.hasEnded ? 2 : -1))
    }
    end(stream)
  }

  const polls = only === undefined ? feed.waiters.listDismissals() : []
  const turns = [...(only ?? feed.listStreams()).map((stream) => () => void dismiss(stream)), ...polls]
  const start = performance.now()
  const pacedMs = Math.max(durationMsMax / 2, durationMsMax - requestsMin * attemptMs)
  const perMs = Math.max(readersPerSecondMin / 1000, turns.length / pacedMs)
  const checks = { missed: 0 }
  const timer = setInterval(async () => { checks.missed = await hasPeers() ? 0 : checks.missed + 1 }, peerCheckMs)
  for (let next = 0; next < turns.length || feed.streams > 0; await sleep(tickMs)) {
    const elapsedMs = performance.now() - start
    if (elapsedMs > durationMsMax || checks.missed >= missedChecksMax) break
    while (next < Math.min(turns.length, 1 + elapsedMs * perMs)) turns[next++]!()
  }
  clearInterval(timer)
}

import type { Socket } from 'node:net'
import { quantile } from '../measure/quantile.ts'
import { connect, type Target } from './connect.ts'
import { ResponseReader } from './response-reader.ts'

/** Measures a server under load. Each connection sends its next request when it has received the previous response. */
export interface LoadJob extends Target {
  connections: number
  /** The measurement starts when this time has passed and every connection has received a response. */
  warmupSeconds: number
  seconds: number
  /** Requests to send, in order. The connections share this list and repeat it. */
  requests: Uint8Array[]
  /** If true, the job ends when each request has been sent once. */
  once?: boolean
}

export interface LoadResult {
  perSecond: number
  /** Number of responses, including those of the warm-up. */
  responses: number
  /** Time from sending a request to the end of its response, in milliseconds. */
  p50Ms: number
  p99Ms: number
}

/** Timeout for the last responses after the end of the measurement. */
const drainMs = 10_000

/** Timeout for the first response on every connection. */
const acceptMs = 30_000

/** Timeout for sending all requests once. */
const onceMs = 120_000

/** @throws Error when a request fails or a connection is closed */
export async function load (job: LoadJob): Promise<LoadResult> {
  const { connections, warmupSeconds, seconds, requests, once: isOnce = false } = job
  const sockets = await connectAll(job, connections)
  const startedAt = performance.now()
  // A Node.js server accepts one connection per event loop iteration. Under load, the last connection can wait for
  // seconds.
  let pendingConnections = connections
  let from = Infinity
  let until = Infinity
  const latencies: number[] = []
  let next = 0
  let responses = 0

  function record (sentAt: number, isFirst: boolean): boolean {
    const now = performance.now()
    responses++
    if (isFirst && --pendingConnections === 0) {
      from = Math.max(now, startedAt + warmupSeconds * 1000)
      until = from + seconds * 1000
    }
    if (now >= from && now < until) latencies.push(now - sentAt)
    return now < until && (!isOnce || next < requests.length)
  }

  try {
    await Promise.all(sockets.map(async (socket) => {
      const giveUpMs = isOnce ? onceMs : acceptMs + (warmupSeconds + seconds) * 1000 + drainMs
      await loop(socket, { take: () => requests[next++ % requests.length]!, record, giveUpMs })
    }))
  } finally {
    for (const socket of sockets) socket.destroy()
  }
  latencies.sort((a, b) => a - b)
  return {
    perSecond: latencies.length / seconds, responses, p50Ms: quantile(latencies, 0.5), p99Ms: quantile(latencies, 0.99),
  }
}

/** Opens one connection before the others, so that these can resume its TLS session. */
async function connectAll (target: Target, count: number): Promise<Socket[]> {
  const first = await connect(target)
  return [first, ...await Promise.all(Array.from({ length: count - 1 }, () => connect(target)))]
}

interface LoopOptions {
  take: () => Uint8Array
  /** Counts a response. Returns whether to send another request. */
  record: (sentAt: number, isFirst: boolean) => boolean
  giveUpMs: number
}

function loop (socket: Socket, { take, record, giveUpMs }: LoopOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    let sentAt = 0
    let isFirst = true
    const giveUp = setTimeout(() => reject(new Error('a response did not arrive in time')), giveUpMs)
    const recordResponse = (): boolean => {
      const isContinuing = record(sentAt, isFirst)
      isFirst = false
      return isContinuing
    }
    const reader = new ResponseReader({
      onEnd (status) {
        if (status < 200 || status > 299) reject(new Error(`a request failed with status ${status}`))
        else if (recordResponse()) send()
        else {
          clearTimeout(giveUp)
          resolve()
        }
      },
    })
    function send (): void {
      sentAt = performance.now()
      socket.write(take())
    }
    socket.on('data', (bytes) => reader.push(bytes))
    socket.once('error', reject)
    socket.once('close', () => reject(new Error('the server closed a connection')))
    send()
  })
}

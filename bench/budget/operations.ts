import { once } from 'node:events'
import { get as request, type IncomingMessage } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { value } from '../suites/setup.ts'
import type { Caller } from './caller.ts'
import type { CountedNode } from './counted-node.ts'

export interface Setup {
  /** The first node gets all requests, and its work is counted. */
  nodes: CountedNode[]
  port: number
  caller: Caller
}

export interface Steps {
  /** Runs before each window, and does not count. */
  prepare?: () => Promise<unknown>
  /** Runs the operation once. `at` is its position in the window. */
  run: (at: number) => Promise<unknown>
  close?: () => void
}

export interface Operation {
  nodes: 1 | 3
  /** The number of runs in one window. */
  runs: number
  open: (setup: Setup) => Promise<Steps>
}

const readers = 100

export const operations: Record<string, Operation> = {
  get: { nodes: 1, runs: 100, open: gets },
  put: { nodes: 1, runs: 50, open: async (setup) => ({ run: () => put(setup) }) },
  'put-to-100-streams': { nodes: 1, runs: 10, open: (setup) => deliveries(setup, openStream) },
  'put-to-100-websockets': { nodes: 1, runs: 10, open: (setup) => deliveries(setup, openWebSocket) },
  report: { nodes: 1, runs: readers, open: reports },
  'replicated-put': { nodes: 3, runs: 20, open: async (setup) => ({ run: () => replicatedPut(setup) }) },
}

const key = '/tenants/bench/collections/values/keys/frontend'

/** Returns the revision of the write. */
async function put ({ caller }: Setup): Promise<number> {
  return (await caller.send<{ revision: number }>('PUT', key, `{"data":${value}}`)).revision
}

async function gets (setup: Setup): Promise<Steps> {
  await put(setup)
  return { run: () => setup.caller.send('GET', key) }
}

/** The work of the leader depends on the order of its disk and its followers, so they respond one after another. */
async function replicatedPut (setup: Setup): Promise<void> {
  const [leader, ...followers] = setup.nodes
  for (const { pid } of followers) process.kill(pid, 'SIGSTOP')
  const written = put(setup)
  try {
    await leader!.idle()
    for (const follower of followers) {
      process.kill(follower.pid, 'SIGCONT')
      await follower.idle()
      await leader!.idle()
    }
  } finally {
    for (const { pid } of followers) process.kill(pid, 'SIGCONT')
  }
  await written
}

/** Follows the feed, and returns a function that closes the connection. */
type OpenReader = (setup: Setup, since: number, onData: (data: Buffer) => void) => Promise<() => void>

function feedUrl ({ port }: Setup, since: number): string {
  return `http://127.0.0.1:${port}/tenants/bench/changes?since=${since}`
}

const openStream: OpenReader = async (setup, since, onData) => {
  const headers = { ...setup.caller.headers, accept: 'application/x-ndjson' }
  const [response] = await once(request(feedUrl(setup, since), { headers }), 'response') as [IncomingMessage]
  if (response.statusCode !== 200) throw new Error(`a stream was refused with status ${response.statusCode}`)
  response.on('data', onData)
  return () => response.destroy()
}

const openWebSocket: OpenReader = async (setup, since, onData) => {
  const socket = await connectWebSocket(setup, since)
  socket.on('message', onData)
  return () => socket.terminate()
}

async function connectWebSocket (setup: Setup, since: number): Promise<WebSocket> {
  const socket = new WebSocket(feedUrl(setup, since), { headers: setup.caller.headers })
  // The first line is `opened`.
  await once(socket, 'message')
  return socket
}

async function deliveries (setup: Setup, open: OpenReader): Promise<Steps> {
  const since = await put(setup)
  let missing = 0
  const onData = (data: Buffer): void => { if (data.includes(value)) missing-- }
  const closers = await Promise.all(Array.from({ length: readers }, () => open(setup, since, onData)))
  const isDelivered = (): boolean => missing === 0
  return {
    async run () {
      missing = readers
      await put(setup)
      while (!isDelivered()) await sleep(1, null, { ref: false })
    },
    close () { for (const close of closers) close() },
  }
}

/** Each replica confirms a new revision on its WebSocket. */
async function reports (setup: Setup): Promise<Steps> {
  let revision = await put(setup)
  const sockets = await Promise.all(Array.from({ length: readers }, () => connectWebSocket(setup, revision)))
  let refusal: Buffer | null = null
  for (const socket of sockets) socket.on('message', (data: Buffer) => { if (data.includes('"problem"')) refusal = data })
  return {
    async prepare () { revision = await put(setup) },
    async run (at) {
      if (refusal !== null) throw new Error(`a report was refused: ${refusal.toString()}`)
      const report = JSON.stringify({ name: 'checkout', instance: `web-${at}`, revision })
      await new Promise((resolve) => { sockets[at]!.send(report, resolve) })
    },
    close () { for (const socket of sockets) socket.terminate() },
  }
}

import { once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Instance } from './instance.ts'

export const requestsPerSecond = 50

export interface Traffic {
  /** For each request so far: the value of the instance that has answered it, or null if it has failed. */
  answers: Array<Promise<string | null>>
  stop: () => void
}

/**
 * Starts a round-robin balancer with a path for each service, and sends requests to the services in turn.
 * A request fails only if no instance of its service answers it.
 */
export async function startTraffic (services: Map<string, Instance[]>): Promise<Traffic> {
  const pools = new Map([...services].map(([name, instances]) => [`/${name}`, { instances, turn: 0 }]))
  async function forward (path: string): Promise<string | null> {
    const pool = pools.get(path)
    if (pool === undefined) return null
    for (;;) {
      const running = pool.instances.filter(({ port }) => port !== undefined)
      if (running.length === 0) return null
      const instance = running[pool.turn++ % running.length]!
      const { port } = instance
      const answer = await ask(port!, path)
      if (answer !== null) return answer
      if (instance.port === port) instance.port = undefined
    }
  }
  const balancer = createServer((request, response) => {
    void forward(request.url!).then((answer) => response.writeHead(answer === null ? 503 : 200).end(answer))
  })
  // A server that closes an idle connection could make a request fail.
  balancer.keepAliveTimeout = 0
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  const { port } = balancer.address() as AddressInfo
  const answers: Traffic['answers'] = []
  const paths = [...pools.keys()]
  const nextPath = (): string => paths[answers.length % paths.length]!
  const timer = setInterval(() => answers.push(ask(port, nextPath())), 1000 / requestsPerSecond)
  return {
    answers,
    stop () {
      clearInterval(timer)
      balancer.close().closeAllConnections()
    },
  }
}

async function ask (port: number, path: string): Promise<string | null> {
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ host: '127.0.0.1', port, path }, resolve).on('error', reject)
    })
    const body = await text(response)
    return response.statusCode === 200 ? body : null
  } catch {
    return null
  }
}

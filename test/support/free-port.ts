// eslint-disable-next-line no-restricted-imports -- Concurrent runs need different ports.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * All ports are below the range that operating systems assign automatically. A port therefore stays free while its
 * server restarts, and a client cannot get the port of the server as its own local port.
 */
const firstPort = 20_000
const portsPerJob = 1500

/** Test files that run in parallel use different ports. */
const job = Number(process.env.TEST_JOB ?? 0) % 8
let next = randomInt(portsPerJob)

/** Returns a free port that this process has not used recently. */
export async function freePort (host = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < portsPerJob; tries++) {
    const port = firstPort + job * portsPerJob + next++ % portsPerJob
    const server = createServer().listen(port, host)
    const isFree = await once(server, 'listening').then(() => true, () => false)
    if (!isFree) continue
    server.close()
    await once(server, 'close')
    return port
  }
  throw new Error(`all ${portsPerJob} ports are in use`)
}

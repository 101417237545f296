/* Sends about 20 requests a second while a scenario changes the cluster. No request is retried. */
import { randomUUID } from 'node:crypto'
import { Agent } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { Installation } from './installation.ts'
import { send } from './send.ts'

export interface Traffic {
  sent: number
  /** The time, the caller and the error of each request that has failed. */
  failures: string[]
  /** The highest number of requests of one caller that have failed one after the other. */
  failuresInRow: number
}

export interface StoreTraffic extends Traffic {
  /** The keys of acknowledged writes that the cluster does not have at the end. */
  lost: string[]
}

type Action = () => Promise<unknown>

const requestsPerSecond = 20

/** Requests a URL, each time on a new connection, until `action` ends. */
export function withRequests (url: string, action: Action): Promise<Traffic> {
  return withCallers({ get: () => send(url) }, action)
}

/** Writes and reads through the Service until `action` ends. Then reads each acknowledged write. */
export async function withWrites (installation: Installation, action: Action): Promise<StoreTraffic> {
  const { url, token } = installation
  const tenant = `traffic-${randomUUID()}`
  await installation.request('POST', '/tenants', { name: tenant })
  await installation.request('POST', `/tenants/${tenant}/collections`, { name: 'writes' })
  const keys = `${url}/tenants/${tenant}/collections/writes/keys`
  const kept = new Agent({ keepAlive: true })
  const acknowledged: string[] = []
  const write = async (agent: Agent | false) => {
    const key = randomUUID()
    await send(`${keys}/${key}`, { method: 'PUT', body: { data: key }, token, agent })
    acknowledged.push(key)
  }
  await write(false)
  const traffic = await withCallers({
    'write on a kept connection': () => write(kept),
    'write on a new connection': () => write(false),
    // A read is linearizable, so it must find the newest write.
    read: () => send(`${keys}/${acknowledged.at(-1)}`, { token }),
  }, action)

  const lost: string[] = []
  for (const key of acknowledged) {
    await send(`${keys}/${key}`, { token, agent: kept }).catch((error: Error) => {
      if (!error.message.startsWith('404')) throw error
      lost.push(key)
    })
  }
  kept.destroy()
  return { ...traffic, lost }
}

/**
 * Checks the Service during an action that stops pods, and until all pods are ready again. A pod that stops may break a
 * request, but the next one must succeed.
 */
export async function assertAvailable (t: Test, installation: Installation, action: Action): Promise<void> {
  const { sent, failures, failuresInRow, lost } = await withWrites(installation, async () => {
    await action()
    await installation.ready()
  })
  t.comment([`${failures.length} of ${sent} requests have failed`, ...failures.slice(0, 10)].join('\n'))
  t.strictSame(lost, [], 'loses no write')
  t.ok(failuresInRow <= 1, 'fails no two requests in a row')
}

async function withCallers (callers: Record<string, Action>, action: Action): Promise<Traffic> {
  const traffic: Traffic = { sent: 0, failures: [], failuresInRow: 0 }
  const pauseMs = 1000 * Object.keys(callers).length / requestsPerSecond
  const ended = new AbortController()
  const loops = Object.entries(callers).map(async ([name, call]) => {
    for (let inRow = 0; !ended.signal.aborted; await sleep(pauseMs)) {
      traffic.sent++
      await call().then(() => { inRow = 0 }, (error: Error) => {
        traffic.failures.push(`${new Date().toISOString()} ${name}: ${error.message}`)
        traffic.failuresInRow = Math.max(traffic.failuresInRow, ++inRow)
      })
    }
  })
  try {
    await action()
  } finally {
    ended.abort()
    await Promise.all(loops)
  }
  return traffic
}

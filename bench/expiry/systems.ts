import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { base64 } from '../servers/etcd.ts'
import { value } from '../suites/setup.ts'

/** The requests that the measurements of expiry need, for one server. */
export interface System {
  /** Creates keys that expire together. Returns the number of revisions that their deletion will take. */
  putExpiring: (keys: string[], ttlSeconds: number) => Promise<number>
  /** Writes a permanent key, and returns its revision. */
  put: () => Promise<number>
  /** Opens a stream of all later changes. Each change is on one line. */
  watch: () => Promise<Response>
  /** Whether a line of the stream reports the deletion of this key. */
  isDeletion: (line: string, key: string) => boolean
}

export function changewellSystem (server: BenchServer): System {
  const url = `http://127.0.0.1:${server.port}`
  return {
    async putExpiring (keys, ttlSeconds) {
      const data: unknown = JSON.parse(value)
      const changes = keys.map((key) => ({ tenant: 'bench', collection: 'values', key, data, ttlSeconds }))
      await sendRequest(server, 'POST', '/changes', { changes })
      return keys.length
    },
    put: async () => (await send<{ revision: number }>('PUT', `${url}/tenants/bench/collections/values/keys/other`, { data: 1 })).revision,
    watch: () => fetch(`${url}/changes?since=now`, { headers: { accept: 'application/x-ndjson' } }),
    isDeletion: (line, key) => line.includes('"expired":true') && line.includes(`"key":"${key}"`),
  }
}

/** etcd accepts at most 128 operations in a transaction. */
const transactionKeys = 125

/** The keys of one call share a lease. The requests use the JSON gateway. */
export function etcdSystem (server: BenchServer): System {
  const url = `http://127.0.0.1:${server.port}/v3`
  const everyKey = base64('\0')
  return {
    async putExpiring (keys, ttlSeconds) {
      const { ID: lease } = await send<{ ID: string }>('POST', `${url}/lease/grant`, { TTL: ttlSeconds })
      for (let at = 0; at < keys.length; at += transactionKeys) {
        const success = keys.slice(at, at + transactionKeys).map((key) => (
          { request_put: { key: base64(key), value: base64(value), lease } }))
        await send('POST', `${url}/kv/txn`, { success })
      }
      return 1
    },
    async put () {
      const put = { key: base64('other'), value: base64('1') }
      return Number((await send<{ header: { revision: string } }>('POST', `${url}/kv/put`, put)).header.revision)
    },
    watch: () => fetch(`${url}/watch`, { method: 'POST', body: JSON.stringify({ create_request: { key: everyKey, range_end: everyKey } }) }),
    isDeletion: (line, key) => line.includes('"type":"DELETE"') && line.includes(`"key":"${base64(key)}"`),
  }
}

/** Unlike `sendRequest`, reuses connections. */
async function send<Result> (method: string, url: string, body: object): Promise<Result> {
  const response = await fetch(url, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
  if (!response.ok) throw new Error(`${method} ${url} failed with status ${response.status}: ${await response.text()}`)
  return await response.json() as Result
}

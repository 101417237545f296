import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { Client } from '../load-generator/client.ts'
import { requestBytes } from '../load-generator/request.ts'
import { cpuRow } from '../measure/cpu-row.ts'
import { underLoad } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule } from '../measure/rounds.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

const connections = 64
const readKeys = keys.slice(0, 1000)

/** A node, and the bearer token of its requests. */
interface Caller {
  node: BenchServer
  token: string
  /** The administrator's token. */
  admin: string
}

/** Measures whether the number of tokens affects the cost of a request. */
export async function identity ({ dist, quick, records, print }: SuiteOptions): Promise<void> {
  await withDataFolder(async (folder) => {
    const client = new Client()
    const many = quick ? Math.ceil(records / 10) : records
    const withTokens = async (count: number): Promise<Caller> => (
      addTokens(client, await startChangewell({ dist, dataDir: join(folder, `tokens-${count}`) }), count))
    const callers: Record<string, Caller> = {
      '10 tokens': await withTokens(10),
      [`${many.toLocaleString('en-GB')} tokens`]: await withTokens(many),
      'repeated JWT': await withJwt(await withTokens(11)),
    }
    const schedule = quick ? quickSchedule : fullSchedule
    const rows: string[] = []
    for (const [path, query] of [['fast path', ''], ['Fastify', '?consistency=local']]) {
      const load = ([name, { node, token }]: [string, Caller]) => underLoad(client, schedule, { ...node, name }, {
        connections,
        requests: readKeys.map((key) => requestBytes('GET', `/tenants/bench/collections/values/keys/${key}${query}`, { headers: bearer(token) })),
      })
      const measurements = Object.entries(callers).map(load)
      // Warm up the JIT compiler of the nodes.
      for (const { measure } of measurements) await measure()
      const samples = await inRounds(measurements, schedule.rounds)
      for (const [name, list] of samples) rows.push(cpuRow(`${name} | ${path}`, list, samples.get('10 tokens')!))
    }
    const page = [
      '# Identity', '',
      `Measured with \`npm run bench -- identity\`: reads of single keys from one node over ${connections} connections.`, '',
      '| credentials | path | CPU µs per read, median | CPU relative to 10 tokens, median (min to max) |',
      '| :-- | :-- | --: | --: |', ...rows, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n')
    print(page)
    if (quick) return
    await writeFile('bench/results/identity.md', page)
    print('written to bench/results/identity.md')
  })
}

function bearer (token: string): Record<string, string> {
  return { authorization: `Bearer ${token}` }
}

/** Writes the keys, switches authentication on, and creates tokens until the node has `count` of them. */
async function addTokens (client: Client, node: BenchServer, count: number): Promise<Caller> {
  await client.send(node, readKeys.map((key) => node.put(key, value)))
  const { secret } = JSON.parse(await sendRequest(node, 'POST', '/auth/enable', {})) as { secret: string }
  let token = secret
  let left = count - 1
  await Promise.all(Array.from({ length: connections }, async () => {
    while (left > 0) {
      const body = JSON.stringify({ name: `token-${left--}`, read: ['bench'], expiresSeconds: 86_400 })
      const headers = { ...bearer(secret), 'content-type': 'application/json' }
      const outgoing = request({ host: '127.0.0.1', port: node.port, method: 'POST', path: '/tokens', headers }).end(body)
      const [response] = await once(outgoing, 'response') as [IncomingMessage]
      if (response.statusCode !== 201) throw new Error(`cannot create a token: ${await text(response)}`)
      token = (JSON.parse(await text(response)) as { secret: string }).secret
    }
  }))
  return { node, admin: secret, token }
}

/** Returns a caller with a JWT of the size of a service account token. */
async function withJwt ({ node, admin }: Caller): Promise<Caller> {
  const { privateKey, publicKey } = await generateKeyPair('RS256')
  const put = (path: string, body: object): Promise<Response> => fetch(`http://127.0.0.1:${node.port}${path}`, {
    method: 'PUT', headers: { ...bearer(admin), 'content-type': 'application/json' }, body: JSON.stringify(body),
  })
  await put('/issuers/pods', { url: 'pods', audience: 'changewell', keys: [await exportJWK(publicKey)] })
  await put('/rules/user:pods:reader', { read: ['bench'] })
  const token = await new SignJWT({ iss: 'pods', aud: 'changewell', sub: 'reader', pod: 'x'.repeat(400) })
    .setProtectedHeader({ alg: 'RS256' }).setExpirationTime('1d').sign(privateKey)
  return { node, token, admin }
}

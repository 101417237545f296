import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { Agent, get } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { run } from '../app/command.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, keyPair } from '../tls/https.ts'
import { waitForVersion } from '../upgrade/steps.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'

const keys = '/tenants/t/collections/c/keys'

test('takes three nodes from no authentication to roles without a failed request', async (t) => {
  const [issuer, pem] = [authority('CA'), new PemFolder(t)]
  const { tlsCert, tlsKey } = pem.server(leaf(issuer))
  const cluster = await Cluster.start(t, 3, {
    CHANGEWELL_TLS_CERT: tlsCert,
    CHANGEWELL_TLS_KEY: tlsKey,
    CHANGEWELL_CLIENT_CA: pem.write('ca.pem', issuer.certificate),
    CHANGEWELL_CLIENT_AUTH: 'optional',
    CHANGEWELL_HTTP_PORT: '0',
  })
  await waitForVersion(cluster, supportedClusterVersion)
  const first = cluster.nodes[0]!
  await createCollection(first)
  const urls = await Promise.all(cluster.nodes.map((node) => node.process.listening))
  const ports = urls.map((url) => Number(new URL(url).port))
  const certified = (commonName: string) => ({ ca: issuer.certificate, ...keyPair(leaf(issuer, { commonName })) })
  const [app, backup] = [certified('app'), certified('backup')]
  const script = { ca: issuer.certificate, headers: {} }
  // Repeated requests on one connection take the fast path.
  const agent = new Agent({ keepAlive: true })
  const lease = (await ask(ports[0]!, '/leases', { ...app, method: 'POST', body: { ttlSeconds: 600 } })).body.id

  const failures: unknown[] = []
  const rounds = ports.map(() => 0)
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  const clients = ports.map(async (port, at) => {
    const send = async (client: { ca: string }, method: string, path: string, body?: object): Promise<void> => {
      const response = await ask(port, path, { ...client, agent, method, body })
      if (response.status >= 300) failures.push([method, path, response.body])
    }
    for (; !stop.signal.aborted; rounds[at]!++) {
      await send(app, 'PUT', `${keys}/app`, { data: rounds[at] })
      await send(app, 'GET', `${keys}/app`)
      await send(app, 'POST', `/leases/${lease}/renew`)
      await send(app, 'PUT', `${keys}/leased`, { data: 1, lease })
      await send(script, 'PUT', `${keys}/script`, { data: 1 })
      if (at === 1) await send(backup, 'GET', '/backup')
      await sleep(50)
    }
  })
  async function nextRounds (): Promise<void> {
    const before = [...rounds]
    await waitFor(() => rounds.every((count, at) => count > before[at]! + 1), 'requests to all nodes', 120)
  }
  const request = get(`${urls[2]}/changes?tenant=t&since=0`, { ...app, headers: { accept: 'application/x-ndjson' } })
  const [stream] = await once(request, 'response') as [IncomingMessage]
  let feed = ''
  stream.on('data', (chunk) => { feed += chunk }).on('error', () => {})
  const replica = await openReplica({ url: urls, tenant: 't', ...app, consumer: { name: 'web' } })
  t.teardown(() => replica.close())
  replica.on('status', (status) => { if (status.state === 'stale') failures.push(status) })

  const settings: Record<string, string> = { CHANGEWELL_URL: first.url }
  async function step (line: string, code = 0): Promise<string> {
    await nextRounds()
    const result = await run(t, line.split(' '), settings)
    matches(t, result, { code }, line)
    return result.stdout.trim()
  }
  settings.CHANGEWELL_TOKEN = await step('auth enable --permissive')
  const missing = await step('auth enforce', 2)
  t.match(missing, /^app\t.*\twrite\tt\t/m)
  t.match(missing, /^backup\t.*\tadmin\t/m)
  t.match(missing, /^\(anonymous\)\t127.0.0.1\twrite\tt\t/m)
  await step('rules set user:app --read t --write t')
  await step('rules set user:backup --read * --admin')
  script.headers = { authorization: `Bearer ${await step('tokens create script --write t')}` }
  matches(t, JSON.parse(await step('auth check --json')), { missingRoles: [{ identity: null }], missingNodes: [] })
  await step('auth enforce --yes')
  await nextRounds()
  stop.abort()
  await Promise.all(clients)

  const written = await run(t, ['put', 't/c', 'last', '1', '--wait', '2m'], settings)
  matches(t, written, { code: 0, stderr: containing('1 of 1') })
  const { consumers } = JSON.parse((await run(t, ['consumers', 't', '--json'], settings)).stdout)
  matches(t, consumers, [{ state: 'current' }], 'the anonymous reports of the replica are no second instance')
  t.strictSame(failures, [])
  t.equal(replica.collection('c').get('last'), 1)
  await waitFor(() => feed.includes('"key":"last"'), 'the last change in the stream')
  t.match(feed.split('\n').findLast((line) => line.includes('"key":"app"')), '"author":"app"')
  for (const node of cluster.nodes) t.equal((await node.get(`${keys}/app`)).status, 401)
  t.equal((await ask(ports[1]!, '/backup', { ...app, agent })).status, 403)
  agent.destroy()
  stream.destroy()
})

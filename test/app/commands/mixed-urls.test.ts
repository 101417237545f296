import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { test } from 'tap'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { run } from '../command.ts'

const mixed = /The URLs belong to different clusters: \w{16} at http\S+; \w{16} at http/

test('refuses writes and locks, and warns of reads, with URLs of two clusters', async (t) => {
  const nodes = await Promise.all([startNode(t), startNode(t)])
  for (const node of nodes) {
    await node.post('/tenants', { name: 'acme' })
    await node.post('/tenants/acme/collections', { name: 'web' })
  }
  const settings = { CHANGEWELL_URL: nodes.map(({ url }) => url).join(',') }
  matches(t, await run(t, ['tenants', 'create', 'shop'], settings), { code: 1, stderr: mixed })
  matches(t, await run(t, ['lock', 'acme/web', 'job', '--', 'echo', 'ran'], settings), { stdout: '', stderr: mixed })
  const put = await run(t, ['put', 'acme/web', 'colour', '--text', 'red'], settings)
  t.strictSame([put.code, put.stderr.split(mixed).length - 1], [1, 1], 'names the clusters once')
  t.strictSame(nodes.map(({ app }) => app.database.revision), [2, 2])
  matches(t, await run(t, ['collections', 'acme'], settings), { code: 0, stdout: 'web\n', stderr: mixed })
  matches(t, await run(t, ['run', 'acme/web', '--no-cache', '--', 'sleep', '1'], settings), { code: 0, stderr: mixed })
  matches(t, await run(t, ['status'], settings), { code: 1, stdout: mixed })
  for (const node of nodes) {
    await node.put('/health', { up: false })
    matches(t, await run(t, ['tenants', 'create', 'shop'], settings), { code: 1, stderr: mixed }, 'also with unready nodes')
  }
})

test('accepts a silent URL, a node without a cluster, and two URLs of one cluster', async (t) => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume())
  t.teardown(() => { silent.close() })
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const [node, joining] = await Promise.all([startNode(t), startNode(t, { join: address })])
  const urls = [node.url, `http://${address}`, joining.url, `${node.url}/`].join(',')
  const { code, stderr } = await run(t, ['tenants', 'create', 'shop', '--url', urls])
  t.strictSame({ code, stderr }, { code: 0, stderr: '' })
  const status = await run(t, ['status', '--json', '--url', `${joining.url},${joining.url}/`])
  matches(t, JSON.parse(status.stdout).nodes, [{ state: 'not a member', url: joining.url }])
})

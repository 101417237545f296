import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { endChildren } from '../../bench/children.ts'
import { buildPrograms, programFolder } from '../../bench/etcd-grpc/build.ts'
import { GoClient } from '../../bench/etcd-grpc/go-client.ts'
import { sendRequest } from '../../bench/servers/bench-server.ts'
import { base64, startEtcd } from '../../bench/servers/etcd.ts'
import { value } from '../../bench/suites/setup.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

const plan = { callers: 4, warmupSeconds: 0, seconds: 0.2 }

async function startNodeWithValues (t: Test): Promise<TestNode> {
  const node = await startNode(t)
  await node.post('/tenants', { name: 'bench' })
  await node.post('/tenants/bench/collections', { name: 'values' })
  return node
}

t.test('explains how to install Go if it is missing', async (t) => {
  t.throws(() => buildPrograms('/missing/go'), { message: /^Go is not installed.*https:\/\/go\.dev/ })
})

t.test('counts each request from Go to Changewell and etcd', {
  skip: existsSync(programFolder) ? false : 'requires the programs that `npm run bench -- production` builds',
}, async (t) => {
  const programs = buildPrograms()
  const node = await startNodeWithValues(t)
  t.teardown(endChildren)
  const etcd = (await startEtcd(join(tempDir(t), 'etcd'), programs.etcd))!
  const client = new GoClient(programs.client, node.port, etcd.port, value)
  const revisionOf = {
    changewell: () => node.revision(),
    etcd: async () => Number(JSON.parse(await sendRequest(etcd, 'POST', '/v3/kv/range', { key: base64('key') })).header.revision),
  }
  // The client writes all keys before its first job.
  await client.load({ server: 'etcd', operation: 'get', ...plan })
  for (const server of ['changewell', 'etcd'] as const) {
    // All changes of a transaction in etcd have the same revision.
    for (const [operation, revisions] of [['put', 1], ['batch', server === 'etcd' ? 1 : 100], ['get', 0], ['list', 0], ['create', 1]] as const) {
      const before = await revisionOf[server]()
      const { responses } = await client.load({ server, operation, ...plan })
      t.ok(responses >= plan.callers)
      t.equal(await revisionOf[server](), before + responses * revisions, `${operation} in ${server}`)
    }
    const before = await revisionOf[server]()
    const { responses } = await client.load({ server, operation: 'mixed', hasRequestId: true, ...plan })
    t.equal(await revisionOf[server](), before + Math.floor(responses / 10), `mixed in ${server}`)
  }
  const { body } = await node.get('/tenants/bench/collections/values/keys/key-009999')
  t.strictSame(body.data, JSON.parse(value))
})

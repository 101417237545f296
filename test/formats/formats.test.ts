import { execFileSync } from 'node:child_process'
import { createReadStream, existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import { languages } from '../../clients/contract/languages.ts'
import { splitAddress } from '../../discovery/address.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { createDataDirectory } from '../../plugins/raft/new-cluster.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import { formatVersion } from '../../storage/rows/meta.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const directory = fileURLToPath(new URL('.', import.meta.url))
/** The name of an example is the format of its database, and the release that has written it. */
const examples = readdirSync(directory).filter((name) => /^\d/.test(name))
const formatOf = (example: string): string => example.split('-')[0]!

const adapters = new Map(languages.flatMap((each) => each.missing ? [] : [[each, Adapter.start(t, each)]]))

function unpack (t: Test, path: string): string {
  const target = tempDir(t)
  execFileSync('tar', ['-xzf', path, '-C', target])
  return target
}

/** Examples have protections, freezes, marks, a trial and a roster file since release 0.4.0. */
const hasGuards = (example: string): boolean => readFileSync(join(directory, example, 'changes.json'), 'utf8').includes('"pay"')

/** Checks that a node has the data that `create.ts` has written, and accepts writes. */
async function check (t: Test, example: string, dataDir: string): Promise<TestNode> {
  // The timestamps in the example files can be many years old.
  const node = await startNode(t, { dataDir, clockJumpDaysMax: 36_500 })
  const { changes } = JSON.parse(readFileSync(join(directory, example, 'changes.json'), 'utf8')) as { changes: object[] }
  const found: Array<{ revision: number, rollout?: number }> = (await node.get('/changes')).body.changes
  // An open rollout continues, and can add its own changes.
  t.strictSame(found.filter(({ revision, rollout }) => revision <= changes.length || rollout === undefined), changes)
  const hosts = (list: Array<{ collection?: string }>): object[] => list.filter(({ collection }) => collection === 'hosts')
  t.strictSame(hosts((await node.get('/tenants/acme%2Fsites/changes')).body.changes), hosts(changes))
  t.match((await node.get('/tenants/acme/collections/settings/keys/number')).text, '"data":[12345678901234567890,1.0]')
  matches(t, (await node.get('/cluster/settings')).body, { heartbeatMs: 120 })
  const retry = await node.put('/tenants/acme/collections/settings/keys/retried', { data: 3 }, { 'idempotency-key': 'example' })
  matches(t, retry, { status: 201, body: { revision: changes.length } })
  matches(t, await node.put('/tenants/acme/collections/settings/keys/new', { data: 4 }), { status: 201 })
  if (hasGuards(example)) await checkGuards(t, node)
  return node
}

async function checkGuards (t: Test, node: TestNode): Promise<void> {
  const { database, raft } = node.app
  // Only a node that has announced its addresses raises the cluster version.
  const peer = splitAddress(await raft.listen('127.0.0.1', 0))
  await raft.announce({ peer, api: splitAddress(new URL(node.url).host) })
  await waitFor(() => database.clusterVersion === supportedClusterVersion, 'the newest cluster version')
  matches(t, (await node.get('/protections')).body, {
    protections: [{ tenant: 'pay', stages: [{ ring: '50%', seconds: 3600 }], exempt: ['switches'] }],
    freezes: [{ tenant: 'pay/frozen', reason: 'Incident 212' }],
  })
  matches(t, (await node.put('/tenants/pay/collections/env/keys/OTHER', { data: 1 })).body, { code: 'STAGES_REQUIRED' })
  matches(t, (await node.post('/tenants', { name: 'pay/frozen/new' })).body, { code: 'TENANT_FROZEN' })
  matches(t, (await node.get('/tenants/pay/marks/git')).body, { version: 1, content: 'Z2l0' })
  matches(t, (await node.get('/tenants/pay/marks/folder')).body, { version: 1, content: 'Zm9sZGVy' })
  matches(t, (await node.get('/tenants/acme/marks/git')).body, { version: 0 }, 'a deleted mark stays deleted')
  matches(t, (await node.get('/rollouts/1')).body, { stages: [{ ring: '50%', source: 'protection' }] })
}

t.test('has an example of each database format', async (t) => {
  t.strictSame([...new Set(examples.map(formatOf))], Array.from({ length: formatVersion }, (_, at) => String(at + 1)))
})

for (const example of examples) {
  const pathOf = (name: string): string => join(directory, example, name)

  t.test(`opens the data directory of ${example}`, async (t) => {
    const store = await openRocksStore(join(unpack(t, pathOf('data.tar.gz')), 'db'))
    t.equal((await store.get('meta', metaKeys.format))?.toString(), formatOf(example), 'the example has the format in its name')
    await store.close()
    const node = await check(t, example, unpack(t, pathOf('data.tar.gz')))
    // Without its roster file, a node does not know which consumers to expect.
    if (hasGuards(example)) t.equal((await node.get('/tenants/acme/consumers')).body.incompleteSeconds, 0, 'reads the roster file')
  })

  if (existsSync(pathOf('file.backup'))) {
    t.test(`restores the backup of ${example}`, async (t) => {
      const dataDir = join(tempDir(t), 'data')
      await createDataDirectory(dataDir, (store) => restoreBackup(store, readBackup(createReadStream(pathOf('file.backup')))))
      await check(t, example, dataDir)
    })
  }

  const replicas = readdirSync(pathOf('')).filter((name) => name.startsWith('replica-'))
  for (const language of replicas.length === 0 ? [] : languages) {
    t.test(`${language.name}: opens the replica files of ${example} without a node`, { skip: language.missing }, async (t) => {
      const adapter = adapters.get(language)!
      const urls = [`http://127.0.0.1:${await freePort()}`]
      for (const name of replicas) {
        const replica = await adapter.open(t, { urls, tenant: 'acme', folder: unpack(t, pathOf(name)) })
        t.strictSame((await replica.dump()).map(({ key, text }) => [key, text]), [
          ['number', '[12345678901234567890,1.0]'], ['retried', '3'], ['ключ', '1'],
        ], name)
      }
    })
  }
}

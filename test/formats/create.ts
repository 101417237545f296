import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import { openReplica } from '../../clients/node/src/index.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { clientsIn, programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { compiled } from '../upgrade/steps.ts'

/**
 * Creates the example files of a release with the programs of a built checkout:
 *
 *     npx tsx test/formats/create.ts FORMAT-RELEASE CHECKOUT
 *
 * FORMAT is the version of the database format. Run this for each release. Never change existing examples.
 */
const [name = '', checkout] = process.argv.slice(2)
if (!/^\d+-/.test(name) || checkout === undefined) throw new Error('pass a name such as 4-0361dce1, and the path of a checkout')
const target = fileURLToPath(new URL(name, import.meta.url))
const pack = (directory: string, file: string): unknown => (
  execFileSync('tar', ['-czf', join(target, file), '--exclude=LOG*', '-C', directory, '.']))

t.setTimeout(600_000)
t.test(`creates ${name}`, { timeout: 600_000 }, async (t) => {
  const languages = compiled(clientsIn(checkout, tempDir(t)))
  const dataDir = tempDir(t)
  const settings = { CHANGEWELL_DATA_DIR: dataDir, CHANGEWELL_LOG_SEGMENT_BYTES: '65536' }
  const start = () => startNodeProcess(t, settings, { program: programIn(checkout) })
  let node = await start()
  const send = async (method: string, path: string, body?: unknown, headers = {}): Promise<void> => {
    const response = await fetch(node.url + path, {
      method,
      headers: body === undefined ? headers : { 'content-type': 'application/json', ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body) ?? null,
    })
    t.ok(response.ok, `${method} ${path}: ${await response.text()}`)
  }
  const keys = '/tenants/acme/collections/settings/keys'
  const place = { tenant: 'acme', collection: 'settings' }
  for (const name of ['acme', 'acme/deployments']) await send('POST', '/tenants', { name })
  for (const name of ['settings', 'old']) await send('POST', '/tenants/acme/collections', { name })
  await send('PUT', `${keys}/number`, '{"data":[12345678901234567890,1.0],"tags":["a","ü"]}')
  await send('POST', '/changes', { changes: [{ ...place, key: 'ключ', data: 1 }, { ...place, key: 'deleted', data: 2 }, { data: 'event' }] })
  // These changes form blocks.
  const site = { tenant: 'acme/deployments', collection: 'hosts' }
  await send('POST', '/tenants/acme%2Fdeployments/collections', { name: site.collection })
  await send('POST', '/changes', { changes: Array.from({ length: 32 }, (_, at) => ({ ...site, key: `host-${at}`, data: at })) })
  for (const name of ['pay', 'pay/frozen']) await send('POST', '/tenants', { name })
  await send('POST', '/tenants/pay/collections', { name: 'env' })
  await send('PUT', '/tenants/pay/protection', { stages: [{ ring: '50%', seconds: 3600 }], exempt: ['switches'] })
  await send('PUT', '/tenants/pay/marks/git', { ifVersion: 0, parts: ['Z2l0'] })
  await send('PUT', '/tenants/acme/marks/git', { ifVersion: 0, parts: ['Z2l0'] })
  // The changes so far are in the database. The later changes are only in the Raft log.
  await node.kill('SIGTERM')
  node = await start()
  await send('DELETE', `${keys}/deleted`)
  await send('DELETE', '/tenants/acme/collections/old?recursive=true')
  await send('PUT', '/tenants/acme%2Fdeployments', { name: 'acme/sites' })
  await send('PUT', '/cluster/settings', { heartbeatMs: 120 })
  await send('PUT', '/tenants/pay%2Ffrozen/freeze', { reason: 'Incident 212' })
  await send('PUT', '/tenants/pay/marks/folder', { ifVersion: 0, parts: ['Zm9sZGVy'] })
  await send('DELETE', '/tenants/acme/marks/git')
  const replicas = await Promise.all(['a', 'b'].map((instance) => (
    openReplica({ url: node.url, tenant: 'pay', consumer: { name: 'checkout', instance } }))))
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  await send('POST', '/imports', { changes: [{ tenant: 'pay', collection: 'env', key: 'MODE', data: 'new' }], rollout: true })
  await waitFor(() => replicas.some((replica) => replica.collection('env').get('MODE') === 'new'), 'the trial', 120)
  const rosters = join(dataDir, 'roster.jsonl')
  await waitFor(() => existsSync(rosters) && readFileSync(rosters, 'utf8').includes('checkout'), 'the roster file', 120)
  await send('PUT', `${keys}/retried`, { data: 3 }, { 'idempotency-key': 'example' })

  mkdirSync(target)
  writeFileSync(join(target, 'changes.json'), await (await fetch(`${node.url}/changes`)).text())
  const backup = await fetch(`${node.url}/backup`)
  if (backup.ok) writeFileSync(join(target, 'file.backup'), Buffer.from(await backup.arrayBuffer()))
  for (const language of languages) {
    const folder = tempDir(t)
    await (await Adapter.start(t, language).open(t, { urls: [node.url], tenant: 'acme', folder })).close()
    pack(folder, `replica-${language.name.toLowerCase()}.tar.gz`)
  }
  await node.kill('SIGKILL')
  pack(dataDir, 'data.tar.gz')
})

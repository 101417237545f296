import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { smallDisk } from '../../test/support/disks/small-disk.ts'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { Random } from '../../test/support/random.ts'
import { seed } from '../../test/support/seed.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { adapterOf, hasDataOf, startSharedNode, testClients } from './case.ts'
import { entriesOf, type Entry } from './entries.ts'
import { languages } from './languages.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
/** A URL that refuses connections. */
const offline = `http://127.0.0.1:${await freePort()}`

/** Returns the path of the copy on disk, or undefined. */
function copyIn (folder: string): string | undefined {
  const names = existsSync(folder) ? readdirSync(folder) : []
  // Unfinished files have a different ending.
  return names.filter((name) => /^replica[^.]*$/.test(name)).map((name) => join(folder, name))[0]
}

/** Opens the copy on disk. Resolves to its entries, or to null if there is no copy. */
async function openOffline (t: Test, adapter: Adapter, tenant: string, folder: string): Promise<Entry[] | null> {
  // A copy on disk opens at once. The timeout is only reached if there is none.
  const options = { urls: [offline], tenant, folder, timeoutMs: 5000 }
  const replica = await adapter.open(t, options).catch(() => null)
  if (replica === null) return null
  const entries = await replica.dump()
  await replica.close()
  return entries
}

testClients('restores an older copy from a damaged file, or loads the data from the server', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const folder = tempDir(t)
  const writer = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder })
  const states = [await entriesOf(node.url, tenant.name)]
  for (let n = 0; n < 6; n++) {
    await writer.reached(await tenant.put(`key-${n % 4}`, { n }))
    states.push(await entriesOf(node.url, tenant.name))
  }
  await writer.close()
  const known = new Set(states.map((entries) => JSON.stringify(entries)))
  const path = copyIn(folder)!
  const file = readFileSync(path)
  const random = new Random(seed)
  const damaged = Array.from({ length: 60 }, (_, at) => {
    const copy = Buffer.from(file)
    const position = random.below(file.length)
    if (at % 2 === 0) return { name: `cut at byte ${position}`, bytes: copy.subarray(0, position) }
    copy[position]! ^= 1 << random.below(8)
    return { name: `bit changed in byte ${position}`, bytes: copy }
  })
  damaged.push({ name: 'zeros at the end', bytes: Buffer.concat([file, Buffer.alloc(4096)]) })
  let opened = 0
  await Promise.all(damaged.map(async ({ name, bytes }, at) => {
    const copyFolder = join(folder, `copy-${at}`)
    mkdirSync(copyFolder)
    writeFileSync(join(copyFolder, basename(path)), bytes)
    const entries = await openOffline(t, adapter, tenant.name, copyFolder)
    if (entries !== null) {
      opened++
      if (!known.has(JSON.stringify(entries))) t.fail(`${name}: this copy never existed`, { entries })
    }
    const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder: copyFolder })
    await replica.reached(node.app.database.revision)
    t.strictSame(await replica.dump(), states.at(-1), name)
  }))
  t.ok(opened > damaged.length / 2, `${opened} of ${damaged.length} damaged files still contain a complete copy`)
})

testClients('opens a complete copy after the process was killed during a write', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  const folder = tempDir(t)
  /** The data of the tenant after each write. The copy on disk must equal one of these states. */
  const states = new Set([JSON.stringify(await entriesOf(node.url, tenant.name))])
  for (let round = 0; round < 3; round++) {
    const victim = Adapter.start(t, language)
    const replica = await victim.open(t, { urls: [node.url], tenant: tenant.name, folder })
    await waitFor(() => copyIn(folder) !== undefined, 'the file')
    // These writes exceed 1 MB, so the client also replaces the file with a smaller one.
    for (let n = 0; n < 15 + round; n++) {
      const revision = await tenant.put(`key-${n % 3}`, `${round}-${n}-`.padEnd(100_000, 'x'))
      states.add(JSON.stringify(await entriesOf(node.url, tenant.name)))
      if (n % 4 === 0) await replica.reached(revision)
    }
    await victim.kill()
    const entries = await openOffline(t, adapter, tenant.name, folder)
    t.ok(entries !== null && states.has(JSON.stringify(entries)), 'the file contains one of the expected copies')
  }
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder })
  await hasDataOf(t, replica, node.url, tenant.name)
})

testClients('stores the copy if the program ends at once and without close()', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  // With this much data, the file is still incomplete when the program ends.
  for (let n = 0; n < 50; n++) await tenant.put(`key-${n}`, 'x'.repeat(500_000))
  const revision = await tenant.put('last', 1)
  const folder = tempDir(t)
  const program = Adapter.start(t, language)
  await program.open(t, { urls: [node.url], tenant: tenant.name, folder })
  void program.call('exit').catch(() => {})
  await program.ended
  const offline = await adapter.open(t, { urls: ['http://127.0.0.1:1'], tenant: tenant.name, folder, timeoutMs: 30_000 })
  t.ok((await offline.status()).revision >= revision)
})

testClients('opens the files that other client libraries have written', async (t, adapter, language) => {
  for (const other of languages) {
    if (other === language || other.missing !== false) continue
    const tenant = await Tenant.create(node)
    const folder = tempDir(t)
    await tenant.put('ключ/ü 🙂', { text: 'ü 🙂 \\ " \n', number: 12 })
    const writer = await adapterOf(other).open(t, { urls: [node.url], tenant: tenant.name, folder })
    await writer.reached(await tenant.put('large', 'x'.repeat(200_000)))
    await writer.reached(await tenant.put('second', 2))
    await writer.reached(await tenant.delete('first'))
    await writer.close()
    t.strictSame(await openOffline(t, adapter, tenant.name, folder), await entriesOf(node.url, tenant.name), `written by ${other.name}`)
  }
})

testClients('stores times, leases and deleted collections for all client libraries', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const path = `/tenants/${tenant.name}/collections`
  for (const name of ['deleted', 'empty']) await node.post(path, { name })
  await node.put(`${path}/deleted/keys/key`, { data: 1 })
  const options = { tenant: tenant.name, folder: tempDir(t) }
  const writer = await adapter.open(t, { ...options, urls: [node.url] })
  const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
  await node.delete(`${path}/deleted?recursive=true`)
  await node.put(`${path}/settings/keys/alive`, { data: 1, lease })
  await writer.reached((await node.put(`${path}/settings/keys/debug`, { data: 1, ttlSeconds: 600 })).body.revision)
  await writer.close()
  const { collections } = await writer.call('dump')
  const expiresAt = Date.parse((await node.get(`${path}/settings/keys/debug`)).body.expiresAt)
  t.strictSame(Object.keys(collections).sort(), ['empty', 'settings'])
  matches(t, collections.settings, { alive: { lease: String(lease) }, debug: { expiresAt } })
  for (const language of languages.filter(({ missing }) => missing === false)) {
    const reader = await adapterOf(language).open(t, { ...options, urls: [offline] })
    t.strictSame((await reader.call('dump')).collections, collections, language.name)
  }
})

testClients('serves the copy on disk if no server answers', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const options = { urls: [node.url], tenant: tenant.name, folder: tempDir(t) }
  const first = await adapter.open(t, options)
  await first.reached(await tenant.put('second', 2))
  await first.close()
  const replica = await adapter.open(t, { ...options, urls: [offline] })
  matches(t, await replica.status(), { state: 'stale' })
  t.strictSame(await replica.dump(), await entriesOf(node.url, tenant.name))
  t.strictSame(await replica.call('get', { collection: 'settings', key: 'second' }), { value: 2 })
})

testClients('continues in memory and reports a problem if the disk is full', async (t, adapter) => {
  const disk = await smallDisk(t)
  if (!disk.isReal) return void t.pass('skipped', { skip: 'the test has no permission to create a mount namespace' })
  const tenant = await Tenant.create(node)
  const folder = join(disk.path, 'replica')
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder })
  t.equal((await replica.status()).storageProblem, null)
  await waitFor(() => copyIn(folder) !== undefined, 'the file')
  const old = await entriesOf(node.url, tenant.name)
  disk.fill()
  await replica.reached(await tenant.put('large', 'x'.repeat(100_000)))
  await waitFor(async () => (await replica.status()).storageProblem !== null, 'the problem in the status')
  matches(t, await replica.status(), { state: 'current', problem: null, storageProblem: String })
  await replica.reached(await tenant.put('second', 2))
  await hasDataOf(t, replica, node.url, tenant.name)
  await replica.close()
  t.strictSame(await openOffline(t, adapter, tenant.name, folder), old, 'the disk still has the last complete copy')
})

testClients('continues in memory and reports a problem if its folder is not writable', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const file = join(tempDir(t), 'file')
  writeFileSync(file, '')
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder: join(file, 'folder') })
  await replica.reached(await tenant.put('second', 2))
  await waitFor(async () => (await replica.status()).storageProblem !== null, 'the problem in the status')
  matches(t, await replica.status(), { state: 'current', problem: null })
  await hasDataOf(t, replica, node.url, tenant.name)
})

testClients('stores the copy at close() if its folder has become writable', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const folder = join(tempDir(t), 'folder')
  writeFileSync(folder, '')
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name, folder })
  await replica.reached(await tenant.put('second', 2))
  await waitFor(async () => (await replica.status()).storageProblem !== null, 'the problem in the status')
  rmSync(folder)
  await replica.close()
  t.strictSame(await openOffline(t, adapter, tenant.name, folder), await entriesOf(node.url, tenant.name))
})

testClients('two tenants share one folder', async (t, adapter) => {
  const folder = tempDir(t)
  const names = [await Tenant.create(node), await Tenant.create(node)].map(({ name }) => name)
  const replicas = await Promise.all(names.map((tenant) => adapter.open(t, { urls: [node.url], tenant, folder })))
  for (const replica of replicas) await replica.close()
  for (const name of names) t.strictSame(await openOffline(t, adapter, name, folder), await entriesOf(node.url, name))
})

testClients('two processes share one folder', async (t, adapter, language) => {
  const tenant = await Tenant.create(node)
  const options = { urls: [node.url], tenant: tenant.name, folder: tempDir(t) }
  const other = Adapter.start(t, language)
  const replicas = await Promise.all([adapter.open(t, options), other.open(t, options)])
  // The file exceeds 1 MB, so both processes replace it several times.
  for (let n = 0; n < 20; n++) {
    const revision = await tenant.put(`key-${n % 4}`, `${n}-`.padEnd(200_000, 'x'))
    if (n % 4 === 0) for (const replica of replicas) await replica.reached(revision)
  }
  for (const replica of replicas) await hasDataOf(t, replica, node.url, tenant.name)
  for (const replica of replicas) await replica.close()
  t.strictSame(await openOffline(t, adapter, tenant.name, options.folder), await entriesOf(node.url, tenant.name))
})

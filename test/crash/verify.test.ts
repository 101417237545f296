import { join } from 'node:path'
import t, { type Test } from 'tap'
import { chunkHeadBytes } from '../../storage/rows/outcomes.ts'
import { BinaryWriter } from '../../lib/binary.ts'
import { receiptIdBytes } from '../../model/receipt.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { families, type Family, type Store } from '../../storage/rows/store.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { write } from '../support/store/helpers.ts'
import { verifyDataDir, verifyStore } from '../support/database/verify.ts'
import { fill } from './fill.ts'

const all = { start: Buffer.of(0), end: Buffer.alloc(64, 0xff) }
/** A fault that `verifyStore` reports, or a row that it cannot decode. A TypeError would be a bug in `verifyStore`. */
const inconsistent = { name: /^(Error|SyntaxError|RangeError)$/ }

t.test('accepts a database with all kinds of writes', async (t) => {
  const dataDir = await filled(t)
  const { revision, texts } = await verifyDataDir(dataDir)
  t.equal(texts.length, revision)
  t.ok(revision > 30)
})

t.test('detects missing, extra and changed rows in every family', async (t) => {
  const store = await openRocksStore(join(await filled(t), 'db'))
  t.teardown(() => store.close())
  for (const family of families.filter((family) => family !== 'meta')) {
    const rows = []
    // Skips the outcomes of receipts, because the verifier cannot derive them from the history.
    for await (const row of store.scan(family, all)) if (!isOutcomes(family, row.key)) rows.push(row)
    for (const { key, value } of rows.filter((_, at) => at % 7 === 0)) {
      const name = `${family} ${key.toString('hex')}`
      await breaks(t, store, `${name} is missing`, { family, key, value: null }, value)
      // Copy the row to a similar key. The verifier must reject the copy, although the copy looks valid.
      const another = Buffer.concat([key.subarray(0, -1), Buffer.of(key.at(-1)! ^ 0x40)])
      await breaks(t, store, `${name} is duplicated`, { family, key: another, value }, null)
      if (value.length === 0) continue
      const changed = Buffer.concat([value.subarray(0, -1), Buffer.of(value.at(-1)! ^ 1)])
      await breaks(t, store, `${name} is changed`, { family, key, value: changed }, value)
    }
  }
  const { revision } = await verifyStore(store)
  t.ok(revision > 30, 'the store is valid after all rows were restored')
})

t.test('detects receipt outcomes that are empty, truncated or have a future revision', async (t) => {
  const store = await openRocksStore(join(await filled(t), 'db'))
  t.teardown(() => store.close())
  const rows = []
  for await (const row of store.scan('requests', all)) if (isOutcomes('requests', row.key)) rows.push(row)
  t.ok(rows.length > 0)
  for (const { key, value } of rows) {
    const name = key.toString('hex')
    const head = value.subarray(0, chunkHeadBytes)
    await breaks(t, store, `${name} is empty`, { family: 'requests', key, value: head }, value)
    const later = new BinaryWriter().raw(Buffer.alloc(receiptIdBytes)).u8(1).u64(1_000_000).finish()
    await breaks(t, store, `${name} has a future revision`, { family: 'requests', key, value: Buffer.concat([value, later]) }, value)
    await breaks(t, store, `${name} is truncated`, { family: 'requests', key, value: value.subarray(0, -1) }, value)
  }
  await verifyStore(store)
})

t.test('detects rows of trimmed changes and missing rows of retained changes', async (t) => {
  const dataDir = await filled(t)
  const { texts, revision } = await verifyDataDir(dataDir)
  const before = await rowsOf(dataDir)
  const { app } = await startNode(t, { dataDir })
  await app.inject({ method: 'PUT', url: '/cluster/settings', payload: { historyChanges: 10 } })
  await waitFor(() => app.database.firstRevision === revision - 9, 'the history to be trimmed')
  await app.close()
  matches(t, await verifyDataDir(dataDir, texts), { texts, revision, firstRevision: revision - 9 })
  await t.rejects(verifyDataDir(dataDir, texts.slice(0, 5)), /cannot replay the history/)

  const store = await openRocksStore(join(dataDir, 'db'))
  t.teardown(() => store.close())
  let gone = 0
  for (const { family, key, value } of before) {
    if (await store.get(family, key) !== null) continue
    gone++
    await set(store, { family, key, value })
    await t.rejects(verifyStore(store, texts), inconsistent, `${family} ${key.toString('hex')} remains`)
    await set(store, { family, key, value: null })
  }
  t.ok(gone > revision - 10, 'rows of all trimmed changes were removed')
  for await (const { key, value } of store.scan('changes', all)) {
    await set(store, { family: 'changes', key, value: null })
    await t.rejects(verifyStore(store, texts), inconsistent, `change ${key.toString('hex')} is missing`)
    await set(store, { family: 'changes', key, value })
  }
  await verifyStore(store, texts)
})

function isOutcomes (family: Family, key: Buffer): boolean {
  return family === 'requests' && key[0] === 'o'.charCodeAt(0)
}

interface Damage {
  family: Family
  key: Buffer
  /** Null for a missing row. */
  value: Buffer | null
}

/** Changes one row, checks that `verifyStore` rejects the store, and restores the row. */
async function breaks (t: Test, store: Store, what: string, damage: Damage, was: Buffer | null): Promise<void> {
  await set(store, damage)
  await t.rejects(verifyStore(store), inconsistent, what)
  await set(store, { ...damage, value: was })
}

function set (store: Store, { family, key, value }: Damage): Promise<void> {
  return write(store, (batch) => value === null ? batch.delete(family, key) : batch.put(family, key, value))
}

/** The rows of the `changes` and `tags` families. */
async function rowsOf (dataDir: string): Promise<Array<{ family: Family, key: Buffer, value: Buffer }>> {
  const store = await openRocksStore(join(dataDir, 'db'))
  const rows = []
  for (const family of ['changes', 'tags'] as const) {
    for await (const row of store.scan(family, all)) rows.push({ family, ...row })
  }
  await store.close()
  return rows
}

async function filled (t: Test): Promise<string> {
  const dataDir = tempDir(t)
  const { app } = await startNode(t, { dataDir })
  await fill(app, 1)
  await app.close()
  return dataDir
}

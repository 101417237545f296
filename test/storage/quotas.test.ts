import { test } from 'tap'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Operation, TenantLimits, WriteCommand } from '../../model/types.ts'
import { Database } from '../../storage/database/database.ts'
import { applyAll } from '../support/database/filled-database.ts'
import { assertUsage } from '../support/database/usage.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const [top, child] = [{ tenant: 'a', collection: 'c' }, { tenant: 'a/b', collection: 'c' }]

function write (...then: Operation[]): WriteCommand {
  return { kind: 'write', timestamp: 1000, compare: [], then }
}

const put = (key: string, data = '1', place = top): Operation => ({ type: 'put', ...place, key, data: Buffer.from(data) })
const remove = (key: string): Operation => ({ type: 'delete', ...top, key })

async function withLimits (...tenants: TenantLimits[]) {
  const database = await Database.open(new MemoryStore())
  await applyAll(database, [write(
    { type: 'tenant-create', tenant: 'a' }, { type: 'tenant-create', tenant: 'a/b' },
    { type: 'collection-create', ...top }, { type: 'collection-create', ...child }
  )])
  /** Applies writes in one batch. Returns `ok`, or the parameters of the rejection, for each write. */
  const apply = async (...commands: WriteCommand[]): Promise<unknown[]> => {
    const first = database.applied.index + 1
    const outcomes = await database.apply(commands.map((command, at) => ({ index: first + at, term: 3, command })))
    await assertUsage(database.store, database.usage)
    return outcomes.map((outcome) => outcome!.ok ? 'ok' : outcome!.code === 'QUOTA_EXCEEDED' ? outcome!.params : outcome!.code)
  }
  const limit = (...limits: TenantLimits[]): Promise<void> => (
    applyAll(database, [{ kind: 'settings', timestamp: 1000, settings: { tenants: limits } }]))
  await limit(...tenants)
  return { database, apply, limit }
}

test('rejects only the writes of a batch that exceed the key limit of a tenant', async (t) => {
  const { apply } = await withLimits({ tenant: 'a', keysMax: 2 })
  const full = { tenant: 'a', limit: 'keysMax', max: 2, current: 2, added: 1 }
  t.strictSame(await apply(write(put('k')), write(put('l', '1', child)), write(put('m')), write(put('m', '1', child))),
    ['ok', 'ok', full, full], 'the limit includes child tenants')
  t.strictSame(await apply(write(put('k', '12345')), write(remove('k'), put('n')), write(put('m'), put('o'), remove('n'))),
    ['ok', 'ok', full], 'the limit applies to the result of a write')
})

test('always accepts writes that reduce the usage of a tenant', async (t) => {
  const { apply, limit } = await withLimits()
  await apply(write(put('k', '12345'), put('l', '12345'), put('m', '1')))
  await limit({ tenant: 'a', keysMax: 1, bytesMax: 3 })
  t.strictSame(await apply(write(put('k', '1234')), write(put('l', '54321')), write(put('m', '12')), write(remove('k'))),
    ['ok', 'ok', { tenant: 'a', limit: 'bytesMax', max: 3, current: 10, added: 1 }, 'ok'])
})

test('counts the previous value that a put keeps', async (t) => {
  const { apply } = await withLimits({ tenant: 'a', bytesMax: 7 })
  const temporary = (data: string): WriteCommand => write({ ...put('k', data), ttlSeconds: 60, keepPrevious: true })
  t.strictSame(await apply(write(put('k', '12345')), temporary('123'), temporary('12'), temporary('34'), write(put('k', '1234567'))),
    ['ok', { tenant: 'a', limit: 'bytesMax', max: 7, current: 5, added: 3 }, 'ok', 'ok', 'ok'])
})

test('frees the quota when a tenant or collection is deleted', async (t) => {
  const { apply } = await withLimits({ tenant: 'a', keysMax: 2 })
  const fill = write(put('k', '1', child), put('l', '1', child))
  const deleteTenant = write({ type: 'tenant-delete', tenant: 'a/b', recursive: true })
  t.strictSame(await apply(fill, deleteTenant, write(put('k'), put('l')), write(put('m'))),
    ['ok', 'ok', 'ok', { tenant: 'a', limit: 'keysMax', max: 2, current: 2, added: 1 }])
  t.strictSame(await apply(write({ type: 'collection-delete', ...top, recursive: true }, { type: 'collection-create', ...top }, put('m'))),
    ['ok'])
})

test('a limit that is set by tenant id still applies after a rename', async (t) => {
  const { apply } = await withLimits({ tenant: '1', keysMax: 0 })
  const renamed = { tenant: 'z', limit: 'keysMax', max: 0, current: 0, added: 1 }
  t.strictSame(await apply(write({ type: 'tenant-rename', tenant: 'a', name: 'z' }), write(put('k', '1', { ...top, tenant: 'z' }))),
    ['ok', renamed])
})

test('counts schemas as bytes from cluster version 3, and lets a tenant above its limit shrink', async (t) => {
  const { database, apply } = await withLimits({ tenant: 'a', bytesMax: 100 })
  const schema = (pattern: string, bytes: number | null, place = top): Operation => {
    const text = bytes === null ? null : `{"title":"${'x'.repeat(bytes - 12)}"}`
    return { type: 'collection-update', ...place, data: encodeCollectionUpdate({ pattern, schema: text }) }
  }
  const full = (current: number, added: number) => ({ tenant: 'a', limit: 'bytesMax', max: 100, current, added })
  await applyAll(database, [{ kind: 'cluster-version', timestamp: 1000, version: 2 }])
  t.strictSame(await apply(write(schema('k', 90), schema('l', 90), schema('m', 90, child), put('k'), put('l'))), ['ok'])
  await applyAll(database, [{ kind: 'cluster-version', timestamp: 1000, version: 3 }])
  t.strictSame((await Database.open(database.store)).catalog.size.schemaBytes, 270)
  t.strictSame(await apply(write(put('m')), write(schema('k', 91)), write(schema('k', 80)), write(remove('k')), write(schema('l', null))),
    [full(272, 1), full(272, 1), 'ok', 'ok', 'ok'])
  const deleteChild: Operation = { type: 'tenant-delete', tenant: 'a/b', recursive: true }
  t.strictSame(await apply(write(deleteChild, schema('n', 91)), write(deleteChild, schema('n', 19)), write(put('m'))),
    [full(171, 1), 'ok', full(100, 1)])
  matches(t, database.catalog.copy().size, { tenantCount: 1, collectionCount: 1, schemaBytes: 99 })
})

import assert from 'node:assert/strict'
import { readU64 } from '../../../lib/binary.ts'
import { readCatalog } from '../../../storage/read/catalog.ts'
import { collectionNames } from '../../../storage/rows/catalog.ts'
import { deadlineRows, decodeDeadlineKey, expiryIndexKey, leasedKeyRows } from '../../../storage/rows/expiry.ts'
import { allKeys, valueKeyName } from '../../../storage/rows/keys.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { valueExpiry } from '../../../storage/rows/value.ts'

/** Checks that the index lists exactly the values with an expiry. Ignores deadlines in deleted collections. */
export async function assertExpiryIndex (store: Store): Promise<void> {
  const [expected, found]: [string[], string[]] = [[], []]
  for await (const { key, value } of store.scan('entries', allKeys)) {
    const expiry = valueExpiry(value)
    if (expiry === undefined) continue
    const ids = { tenant: readU64(key, 0), collection: readU64(key, 8), key: valueKeyName(key) }
    expected.push(expiryIndexKey(expiry, ids).toString('hex'))
  }
  const namesOf = collectionNames(await readCatalog(store))
  for await (const { key } of store.scan('catalog', deadlineRows)) {
    if (namesOf(decodeDeadlineKey(key)) !== null) found.push(key.toString('hex'))
  }
  for await (const { key } of store.scan('catalog', leasedKeyRows)) found.push(key.toString('hex'))
  assert.deepEqual(found, expected.sort(), 'the index of deadlines and leases')
}

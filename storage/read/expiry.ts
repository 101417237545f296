import type { ExpiringKey } from '../../model/types.ts'
import { deadlinesFrom, decodeDeadlineKey, decodeLeasedKey, leasedKeyRows } from '../rows/expiry.ts'
import { metaKeys } from '../rows/keys.ts'
import { leaseRows, Leases, type Lease, type TermStart } from '../rows/leases.ts'
import type { View } from '../rows/store.ts'

/** The time of a lease that only its keys name, because its row was lost in a damaged database. */
const lostLeaseSeconds = 60

export async function readLeases (view: Pick<View, 'get' | 'scanChunks'>): Promise<Leases> {
  const leases = new Leases()
  for await (const rows of view.scanChunks('catalog', leaseRows)) {
    for (const { value } of rows) {
      const lease = JSON.parse(value.toString()) as Lease
      leases.set(lease.id, lease)
    }
  }
  for await (const rows of view.scanChunks('catalog', leasedKeyRows)) {
    for (const { key } of rows) {
      const leased = decodeLeasedKey(key)
      const { lease: id } = leased
      if (!leases.byId.has(id)) leases.set(id, { id, ttlSeconds: lostLeaseSeconds, term: 0 })
      leases.attach(leased)
    }
  }
  leases.termStarts = JSON.parse((await view.get('meta', metaKeys.termStarts))?.toString() ?? '[]') as TermStart[]
  return leases
}

/** Returns the first keys with this or a later deadline. Includes keys whose collection was deleted. */
export async function readExpiringKeys (view: Pick<View, 'scanChunks'>, from: number, limit: number): Promise<ExpiringKey[]> {
  const keys: ExpiringKey[] = []
  for await (const rows of view.scanChunks('catalog', deadlinesFrom(from), { limit })) {
    for (const { key } of rows) keys.push(decodeDeadlineKey(key))
  }
  return keys
}

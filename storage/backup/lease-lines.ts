import type { LeaseGrant } from '../../model/types.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { readLeases } from '../read/expiry.ts'
import { encodeLease, leaseRowKey } from '../rows/leases.ts'
import type { Batch, View } from '../rows/store.ts'
import { encodeLine, type BackupLine } from './lines.ts'

/** @param tenants selects the leases that have a key in one of these tenants. Null selects all leases. */
export async function * leaseLines (
  view: View, tenants: ReadonlySet<number> | null
): AsyncGenerator<{ pieces: Buffer[], changes: number }> {
  const leases = await readLeases(view)
  const slices = new Slices()
  for (const { term, ...lease } of leases.byId.values()) {
    if (slices.isOver) await slices.next()
    const isSelected = tenants === null || leases.keysOf(lease.id).some(({ tenant }) => tenants.has(tenant))
    if (isSelected) yield { pieces: [encodeLine('lease', lease)], changes: 0 }
  }
}

/** Collects these lines during a restore. */
export class RestoredLeases {
  #leases: LeaseGrant[] = []

  /** Only the leases of the last part count. */
  startPart (): void {
    this.#leases = []
  }

  /** Ignores other lines. */
  add (line: BackupLine): void {
    if ('lease' in line) this.#leases.push(line.lease)
  }

  write (batch: Batch): void {
    for (const lease of this.#leases) batch.put('catalog', leaseRowKey(lease.id), encodeLease({ ...lease, term: 0 }))
  }
}

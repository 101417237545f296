import { Type } from '../../lib/schema-type.ts'
import type { Database } from '../../storage/database/database.ts'
import { assertUnambiguous } from '../../storage/read/cut-write.ts'
import { allChanges, type Filter } from '../../storage/read/history.ts'
import { oldestStateOf } from '../../storage/read/history-gaps.ts'
import { assertReadableAt, revisionAt } from '../../storage/read/past-catalog.ts'
import { writeEndOf } from '../../storage/read/write-bounds.ts'
import type { Source } from '../../storage/rows/sources.ts'
import { Problem } from '../../model/problem.ts'

/** Only days that exist match, because `Date.parse` reads February 30 as March 2. */
const monthAndDay = '(0[1-9]|1[0-2])-(0[1-9]|1[0-9]|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31'
const leapYear = '[0-9]{2}(0[48]|[2468][048]|[13579][26])|([02468][048]|[13579][26])00'
export const timePattern = `^([0-9]{4}-(${monthAndDay})|(${leapYear})-02-29)T([01][0-9]|2[0-3]):[0-5][0-9]` +
  '(:[0-5][0-9](\\.[0-9]{1,9})?)?(Z|[+-]([01][0-9]|2[0-3]):[0-5][0-9])$'
const time = new RegExp(timePattern)

/** Query parameters that select an earlier revision of the data. */
export const pastQuery = {
  revision: Type.Optional(Type.Integer({
    minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description: 'Returns the data at this revision instead of the current data. A revision inside an atomic write means the state after this write.', examples: [1042],
  })),
  at: Type.Optional(Type.String({
    description: 'Returns the data at this time: a date and time with a time zone (ISO 8601). Do not combine it with `revision`.',
    examples: ['2026-11-23T21:45:10Z'],
    limits: () => ({ pattern: timePattern }),
  })),
}

/**
 * Returns the revision that a request selects, or null if it asks for the current data. A revision inside a write
 * selects the end of this write. The caller must also call `assertReadable`, before or after the read.
 *
 * @param tenant name or id. REVISION_TRIMMED then offers a revision that the history limits of this tenant have kept.
 * @throws Problem INVALID_FIELD, REVISION_NOT_FOUND, REVISION_TRIMMED, TIME_TRIMMED, NOT_READY
 */
export async function pastRevisionOf (
  database: Database, { revision, at }: { revision?: number, at?: string }, tenant?: string
): Promise<number | null> {
  if (revision === undefined && at === undefined) return null
  if (revision !== undefined && at !== undefined) throw new Problem('INVALID_FIELD', { field: 'at', reason: 'cannot be combined with revision' })
  if (at !== undefined && !time.test(at)) {
    throw new Problem('INVALID_FIELD', { field: 'at', reason: 'must be a date and time with a time zone, such as 2026-11-23T14:00Z' })
  }
  const found = revision ?? await revisionAt(database, Date.parse(at!))
  const isInHistory = found >= database.firstRevision && found <= database.revision
  // The state between two changes of an atomic write has never existed.
  const end = isInHistory ? await writeEndOf(database.store, found) : found
  const node = tenant === undefined ? null : database.catalog.tenant(tenant)
  if (node !== null && end < oldestStateOf(database, null)) assertReadable(database, end, node.id)
  assertReadableAt(database, end, null)
  await assertUnambiguous(database, end, tenant)
  return end
}

/**
 * Checks that the history contains all changes of a tenant and its child tenants since a revision. Without a view,
 * check this after the read, because the history can be trimmed during the read.
 *
 * @param tenant id of the tenant; 0 for all tenants
 * @param sources collections whose history must be complete too
 * @throws Problem REVISION_TRIMMED
 */
export function assertReadable (
  database: Database, revision: number, tenant: number, sources: readonly Source[] = []
): void {
  const filter: Filter = tenant === 0 ? allChanges : { ...allChanges, tenant, descendants: true }
  assertReadableAt(database, revision, filter)
  for (const source of sources) assertReadableAt(database, revision, { ...allChanges, tenant: source.tenant.id })
}

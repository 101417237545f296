import { isDecimal } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Database } from '../../../storage/database/database.ts'
import { assertUnambiguous } from '../../../storage/read/cut-write.ts'
import { revisionAt } from '../../../storage/read/past-catalog.ts'
import { writeEndOf, writeStartOf } from '../../../storage/read/write-bounds.ts'
import { timePattern } from '../past-revision.ts'

/** The oldest and the newest revision to read. `first` is 0 without a start. */
export interface Period {
  first: number
  last: number
}

const pattern = `^(0|[1-9][0-9]{0,15})$|${timePattern}`
const moment = new RegExp(pattern)

const bound = (description: string) => Type.Optional(
  Type.String({ description, examples: ['2026-11-23T21:45:10Z'], limits: () => ({ pattern }) }))

export const periodQuery = {
  since: bound('Returns only changes after this revision, or after this time (ISO 8601, with a time zone).'),
  until: bound('Returns only changes up to this revision or time.'),
  write: Type.Optional(Type.Integer({
    minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Returns only changes of the atomic write that contains this revision. Replaces `since` and `until`.', examples: [1],
  })),
}

/**
 * @param tenant name or id of the tenant whose changes will be read
 * @throws Problem INVALID_FIELD, REVISION_NOT_FOUND, REVISION_TRIMMED
 */
export async function periodOf (
  database: Database, { since, until, write }: { since?: string, until?: string, write?: number }, tenant?: string
): Promise<Period> {
  if (write !== undefined) {
    if ((since ?? until) !== undefined) throw new Problem('INVALID_FIELD', { field: 'write', reason: 'cannot be combined with since or until' })
    await revisionOf(database, String(write), 'write')
    const period = { first: await writeStartOf(database.store, write), last: await writeEndOf(database.store, write) }
    // For an earlier revision, the response says that the history is trimmed.
    if (write >= database.firstRevision) await assertUnambiguous(database, write, tenant)
    return period
  }
  const first = since === undefined ? 0 : await revisionOf(database, since, 'since') + 1
  const last = until === undefined ? database.revision : await revisionOf(database, until, 'until')
  if (last < first - 1) throw new Problem('INVALID_FIELD', { field: 'until', reason: 'must not be before since' })
  return { first, last }
}

/** Returns 0 for a time before the history. */
async function revisionOf (database: Database, text: string, field: string): Promise<number> {
  if (!moment.test(text)) {
    throw new Problem('INVALID_FIELD', { field, reason: 'must be a revision, or a date and time such as 2026-11-23T14:00Z' })
  }
  if (isDecimal(text)) {
    const [revision, lastRevision] = [Number(text), database.revision]
    if (revision > lastRevision) throw new Problem('REVISION_NOT_FOUND', { revision, lastRevision })
    return revision
  }
  return await revisionAt(database, Date.parse(text)).catch((error: unknown) => {
    if (error instanceof Problem && error.code === 'TIME_TRIMMED') return 0
    throw error
  })
}

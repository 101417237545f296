import { ExplainedError } from '../../../model/explained-error.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import { openStreamCall, RejectedError, type StreamCall } from '../api/call.ts'
import { listViolations } from '../failures/violations.ts'
import { collectionPath } from '../api/paths.ts'
import { setSchema } from '../api/set-schema.ts'
import { inLine } from '../terminal/guard.ts'
import type { MissingUpdate } from './comparison.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { nameOf } from '../api/item.ts'

/** Describes each update on one line. */
export function listUpdates (updates: readonly MissingUpdate[]): string {
  return updates.map((missing) => `~ ${describe(missing)}\n`).join('')
}

/**
 * Shares collections and sets schemas. Call it after the values are written, because a source can contain values that
 * are older than its schemas.
 *
 * @throws ExplainedError
 */
export async function writeUpdates (url: string, updates: readonly MissingUpdate[], message?: string): Promise<void> {
  const send = await openStreamCall(url)
  for (const missing of updates) {
    await write(send, missing, message).catch((error: unknown) => {
      if (!(error instanceof RejectedError)) throw error
      const reason = error.code === 'ROUTE_NOT_FOUND' ? 'This node runs a release without sharing and schemas. Upgrade all members.' : error.message
      throw new ExplainedError(`all values are written, but this step failed: ${describe(missing)}. Run the command again to write the rest.\n${reason}`)
    })
  }
}

async function write (send: StreamCall, { update, ...target }: MissingUpdate, message?: string): Promise<void> {
  if ('shared' in update) {
    const headers = message === undefined ? {} : { 'changewell-message': Buffer.from(message).toString('latin1') }
    return void (await send('PUT', `${collectionPath(target)}/sharing`, headers)).body.resume()
  }
  const { pattern, schema } = update
  await setSchema(send, target, pattern, schema!, { message }).catch(async (error: unknown) => {
    if (!(error instanceof RejectedError) || !['SCHEMA_VIOLATED', 'SCHEMA_TOO_SLOW'].includes(error.code ?? '')) throw error
    await setSchema(send, target, pattern, schema!, { message, force: true })
    const { violations } = error.problem
    printWarning(`${describe({ update, ...target })}, but ${violations === undefined
      ? 'the check of the existing values took too long.'
      : `existing values violate it.${listViolations(error.problem as Violations)}`}`)
  })
}

function describe ({ tenant, collection, update }: MissingUpdate): string {
  return inLine(`${nameOf(tenant, collection)}/: ${'shared' in update ? 'shared' : `schema for ${update.pattern} set`}`)
}

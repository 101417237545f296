import { ExplainedError } from '../../lib/explained-error.ts'
import type { Violations } from '../../model/schema-violation.ts'
import { openStreamCall, RejectedError, type StreamCall } from '../api/call.ts'
import { listViolations } from '../failures/violations.ts'
import { collectionPath } from '../api/paths.ts'
import { setSchema } from '../api/set-schema.ts'
import { inLine } from '../terminal/guard.ts'
import type { MissingUpdate } from './comparison.ts'
import { printLongWarning } from '../terminal/print-warning.ts'
import { nameOf } from '../api/item.ts'
import { lacksRoute, oldNodeTexts } from '../api/old-node.ts'

/** Describes each update on one line. */
export function listUpdates (updates: readonly MissingUpdate[]): string {
  return updates.map((missing) => `~ ${describe(missing)}\n`).join('')
}

interface UpdateOptions {
  url: string
  message?: string | undefined
  /** If false, a schema is set even if values violate it. */
  checksSchemas?: boolean
  /** The values come from a cluster, where they can be older than their schema. */
  keepsOlderValues?: boolean
}

export const forceHint = 'Correct the values. To keep values that violate the schemas of the file, add --force.'

export function isSchemaRefusal ({ code = '' }: RejectedError): boolean {
  return ['SCHEMA_VIOLATED', 'SCHEMA_TOO_SLOW'].includes(code)
}

/** Sets the schemas that the cluster accepts before the values are written. Returns the other updates. */
export async function writeSchemasEarly (
  updates: readonly MissingUpdate[], { url, message, keepsOlderValues }: UpdateOptions
): Promise<MissingUpdate[]> {
  const send = await openStreamCall(url)
  const remaining: MissingUpdate[] = []
  for (const missing of updates) {
    try {
      // An early schema would refuse the older values. A replaced one could refuse all values.
      if ('shared' in missing.update || (keepsOlderValues === true && !missing.replacesSchema)) remaining.push(missing)
      else await write(send, missing, { url, message, checksSchemas: true })
    } catch (error) {
      if (!(error instanceof RejectedError)) throw error
      remaining.push(missing)
    }
  }
  return remaining
}

/**
 * Shares collections and sets schemas, after the values are written.
 *
 * @throws ExplainedError
 */
export async function writeUpdates (updates: readonly MissingUpdate[], options: UpdateOptions): Promise<void> {
  const send = await openStreamCall(options.url)
  for (const missing of updates) {
    await write(send, missing, options).catch((error: unknown) => {
      if (!(error instanceof RejectedError)) throw error
      if (isSchemaRefusal(error)) {
        throw new ExplainedError(`all values are written, but this step failed: ${describe(missing)}, because ${reasonOf(error)}\n${forceHint}`)
      }
      const reason = lacksRoute(error) ? oldNodeTexts.sharingAndSchemas : error.message
      throw new ExplainedError(`all values are written, but this step failed: ${describe(missing)}. Run the command again to write the rest.\n${reason}`)
    })
  }
}

async function write (
  send: StreamCall, missing: MissingUpdate, { message, checksSchemas, keepsOlderValues }: UpdateOptions
): Promise<void> {
  const { update, ...target } = missing
  if ('shared' in update) {
    const headers = message === undefined ? {} : { 'changewell-message': Buffer.from(message).toString('latin1') }
    return void (await send('PUT', `${collectionPath(target)}/sharing`, headers)).body.resume()
  }
  const { pattern, schema } = update
  await setSchema(send, target, pattern, schema!, { message }).catch(async (error: unknown) => {
    const mayForce = checksSchemas !== true || keepsOlderValues === true
    if (!mayForce || !(error instanceof RejectedError) || !isSchemaRefusal(error)) throw error
    await setSchema(send, target, pattern, schema!, { message, force: true })
    printLongWarning(`${describe(missing)}, but ${reasonOf(error)}`)
  })
}

function reasonOf ({ problem }: RejectedError): string {
  if (problem.violations === undefined) return 'the check of the existing values took too long.'
  return `existing values violate it.${listViolations(problem as Violations)}`
}

function describe ({ tenant, collection, update }: MissingUpdate): string {
  return inLine(`${nameOf(tenant, collection)}/: ${'shared' in update ? 'shared' : `schema for ${update.pattern} set`}`)
}

import type { Import } from '../../model/api/responses.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { ApiError, call } from '../api/call.ts'
import { bytesText, numberText } from '../../model/api/amounts.ts'
import { readAllKeys, type Place } from '../api/keys.ts'
import { OutdatedPlanError, type PlannedChange } from './change-plan.tsx'
import { isTemporary } from './expiry.tsx'

export interface ImportedChange extends PlannedChange {
  key: string
  data: string
  /** Current revision of the key, or 0 if it does not exist */
  ifRevision: number
}

/**
 * Returns the changes that set the values. Other keys stay.
 *
 * @param values JSON texts by key
 */
export async function planImport (place: Place, values: Map<string, string>): Promise<ImportedChange[]> {
  const current = new Map((await readAllKeys(place)).map((stored) => [stored.key, stored]))
  return [...values].flatMap(([key, data]) => {
    const stored = current.get(key)
    if (stored?.data === data && !isTemporary(stored)) return []
    return { type: 'put', ...place, key, ifRevision: stored?.revision ?? 0, ...stored && { before: stored.data }, data }
  })
}

/**
 * Makes all changes or none. Returns the response.
 *
 * @throws OutdatedPlanError if another client has changed one of the keys since `planImport`; Error
 */
export async function sendImport (
  changes: ImportedChange[], options: { dryRun: true } | { message?: string }
): Promise<Import> {
  if (changes.length > importChangesMax) {
    throw tooLarge(`${numberText(changes.length)} changes, and one atomic write can have ${numberText(importChangesMax)}`)
  }
  const items = changes.map(({ before, data, ...fields }) => `${JSON.stringify(fields).slice(0, -1)},"data":${data}}`)
  const body = `${JSON.stringify({ dryRun: false, ...options }).slice(0, -1)},"changes":[${items.join()}]}`
  const { size } = new Blob([body])
  if (size > importBytesMax) throw tooLarge(`${bytesText(size)}, and one atomic write can have ${importBytesMax / 2 ** 20} MiB`)
  try {
    const response = await call('imports', { method: 'POST', body })
    return await response.json() as Import
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    if (error.code === 'PRECONDITION_FAILED') throw new OutdatedPlanError()
    const [, place] = /^\/changes\/(\d+)/.exec(String(error.facts.pointer ?? error.facts.field)) ?? []
    if (place !== undefined) throw new Error(`The node rejects the import because of the key "${changes[Number(place)]!.key}". ${error.message}`)
    if (error.status === 413) throw tooLarge(`${bytesText(size)}, and the node or a proxy rejects a request of this size`)
    throw error
  }
}

function tooLarge (reason: string): Error {
  return new Error(`This import has ${reason}. Split the file, or run changewell import --in-parts.`)
}

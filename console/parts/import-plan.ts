import type { Import, Submitted } from '../../presentation/responses.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { matchesPattern } from '../../model/key-pattern.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import { ApiError, call } from '../api/call.ts'
import { bytesText, numberText } from '../../lib/amounts.ts'
import { readAllKeys, type Place } from '../api/keys.ts'
import type { Role } from '../api/caller.ts'
import { Sealer } from '../api/sealer.ts'
import { dryRunOf, emergencyHeaders, importBody, sendPreview, type Submission } from '../api/submission.ts'
import { OutdatedPlanError, type PlannedChange } from './change-plan.tsx'
import { isTemporary } from './expiry.tsx'

interface ImportedChange extends PlannedChange {
  key: string
  data: string
  /** Current revision of the key, or 0 if it does not exist */
  ifRevision: number
}

export interface ImportRequest {
  place: Place
  role: Role
  /** JSON texts by key */
  values: Map<string, string>
  /** Patterns of the keys to seal */
  patterns: string[]
}

export interface ImportPlan {
  changes: ImportedChange[]
  /** Keys whose plain values look like secrets */
  suspects: string[]
  /** Number of plain values that the dry run has left out */
  uncheckedCount: number
  /** The reason why the import would fail */
  refusal?: Error
  skippedChecks?: string[] | undefined
}

/** Returns the changes that set the values, after a dry run without the values that the user may still seal. */
export async function planImport (request: ImportRequest): Promise<ImportPlan> {
  const { place, role, values, patterns } = request
  const unused = patterns.find((pattern) => ![...values.keys()].some((key) => matchesPattern(pattern, key)))
  if (unused !== undefined) throw new Error(`No key of the file matches "${unused}". Correct the keys to seal.`)
  const sealer = await Sealer.load(place)
  const changes = await changesOf(request, sealer)
  const checked = changes.filter(({ key, data }) => sealer.mayCheck(key, data))
  const suspects = changes.filter(({ key, data }) => looksSecret(key, data)).map(({ key }) => key)
  return { changes, suspects, uncheckedCount: changes.length - checked.length, ...await tryImport(checked, role) }
}

/** Also seals the keys that are sealed now, and those for which a schema requires it. */
async function changesOf ({ place, values, patterns }: ImportRequest, sealer: Sealer): Promise<ImportedChange[]> {
  const current = new Map((await readAllKeys(place, { inherit: 'true' })).map((stored) => [stored.key, stored]))
  const changes: ImportedChange[] = []
  for (const [key, json] of values) {
    const stored = current.get(key)
    const own = stored?.from === place.tenant ? stored : undefined
    const isSecret = isSealed(stored?.data ?? '') || sealer.isRequired(key) || patterns.some((pattern) => matchesPattern(pattern, key))
    const data = isSecret ? await sealer.seal(key, json) : json
    if (own?.data === data && !isTemporary(own)) continue
    changes.push({ type: 'put', ...place, key, ifRevision: own?.revision ?? 0, ...own && { before: own.data }, data })
  }
  return changes
}

/** Sends the changes as a dry run. */
export async function tryImport (changes: ImportedChange[], role: Role): Promise<Pick<ImportPlan, 'refusal' | 'skippedChecks'>> {
  if (changes.length === 0) return {}
  try {
    const { skippedChecks } = await sendPreview(dryRunOf(role), (dryRun) => sendImport(changes, dryRun)) as Import
    return { skippedChecks }
  } catch (error) {
    // Confirming an outdated plan writes nothing, and makes a new preview.
    return error instanceof OutdatedPlanError ? {} : { refusal: error as Error }
  }
}

/**
 * Makes all changes or none. Returns the response.
 *
 * @throws OutdatedPlanError if another client has changed one of the keys since `planImport`; Error
 */
export async function sendImport (changes: ImportedChange[], submission: Submission): Promise<Import | Submitted> {
  if (changes.length > importChangesMax) {
    throw tooLarge(`${numberText(changes.length)} changes, and one atomic write can have ${numberText(importChangesMax)}`)
  }
  const body = importBody(changes.map(({ before, ...change }) => change), submission)
  const { size } = new Blob([body])
  if (size > importBytesMax) throw tooLarge(`${bytesText(size)}, and one atomic write can have ${importBytesMax / 2 ** 20} MiB`)
  try {
    const response = await call('imports', { method: 'POST', headers: emergencyHeaders(submission.emergency), body })
    return await response.json() as Import | Submitted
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

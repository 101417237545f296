import type { Import, Submitted } from '../../presentation/responses.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { jsonWith } from '../../model/json/raw-json.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { openStreamCall, RejectedError } from '../api/call.ts'
import { explainMissingRings, lacksRoute, mayLackUpdatesInImports } from '../api/old-node.ts'
import { creationsOf, deletesOf, putsOf, reasonOf, targetOf } from './changes.ts'
import { renderChange, type Change } from '../api/change.ts'
import { forceHint, isSchemaRefusal } from './collection-updates.ts'
import type { Comparison, MissingUpdate } from './comparison.ts'
import type { Source } from '../api/item.ts'
import { postWrite, type SubmitOptions } from '../api/post-write.ts'

/** Thrown before anything is written, if the changes cannot be one atomic write. */
export class NotAtomicError extends ExplainedError {
  readonly reason: string

  constructor (reason: string) {
    super(`nothing was written, because ${reason}. To write the keys one by one, add --in-parts.`)
    this.reason = reason
  }
}

/** Thrown before anything is written, if the node runs a release without `POST /imports`. */
export class OldNodeError extends Error {}

/** Thrown before anything is written, if the cluster cannot take sharing and schemas in this write. */
export class SeparateUpdatesError extends Error {}

/** Thrown before anything is written, if a write with schemas has a value that violates a schema. */
export class ViolatedSchemaError extends ExplainedError {}

/** Room for the message and the other fields of the body. */
const envelopeBytes = 16 * 1024

/**
 * Returns all changes that make the cluster equal to the source.
 *
 * @throws NotAtomicError
 */
export async function collectChanges (comparison: Comparison, source: Source, count: number): Promise<Change[]> {
  const changes = creationsOf(comparison)
  if (changes.length + count > importChangesMax) {
    throw new NotAtomicError(`one atomic write can have at most ${importChangesMax} changes, and this one has ${changes.length + count}`)
  }
  let bytes = envelopeBytes
  function measure (change: Change): void {
    bytes += Buffer.byteLength(renderChange(change)) + 1
    if (bytes > importBytesMax) throw new NotAtomicError(`one atomic write can have at most ${importBytesMax / 1024 / 1024} MiB`)
  }
  changes.forEach(measure)
  for await (const change of putsOf(comparison, source)) {
    measure(change)
    // A copy, because the data can be a part of a large chunk of the file.
    changes.push({ ...change, data: Buffer.from(change.data!) })
  }
  const deletes = deletesOf(comparison)
  deletes.forEach(measure)
  return [...changes, ...deletes]
}

/**
 * Makes all changes or none. Returns null if there are no changes.
 *
 * @throws NotAtomicError, OldNodeError, SeparateUpdatesError, ViolatedSchemaError;
 * ExplainedError if the node rejects a change
 */
export async function writeAtomically (
  url: string, changes: Change[], options: SubmitOptions & { message?: string | undefined, dryRun?: true | undefined },
  updates: readonly MissingUpdate[] = []
): Promise<Import | Submitted | null> {
  if (changes.length + updates.length === 0) return null
  const fields = { message: options.message, dryRun: options.dryRun ?? false }
  const send = await openStreamCall(url)
  try {
    const content = jsonWith(fields, { changes: `[${[...changes.map(renderChange), ...updates.map(renderUpdate)].join()}]` })
    const text = await postWrite(send, '/imports', content, options).catch(explainMissingRings)
    return JSON.parse(text.toString()) as Import | Submitted
  } catch (error) {
    if (!(error instanceof RejectedError) || ['STAGES_REQUIRED', 'TENANT_FROZEN'].includes(error.code!)) throw error
    if (updates.length > 0 && needsSeparateUpdates(error)) throw new SeparateUpdatesError()
    if (updates.some(({ update }) => 'pattern' in update) && isSchemaRefusal(error)) {
      throw new ViolatedSchemaError(`nothing was written.\n${reasonOf({ ...error.problem, detail: error.message })}\n${forceHint}`)
    }
    throw explain(error, [...changes, ...updates])
  }
}

function renderUpdate ({ tenant, collection, update }: MissingUpdate): string {
  const names = { type: 'collection-update', tenant, collection }
  if ('shared' in update) return JSON.stringify({ ...names, shared: update.shared })
  return jsonWith({ ...names, pattern: update.pattern }, { schema: update.schema ?? 'null' })
}

/** The cluster runs an earlier release, or the updates make the write too large. */
function needsSeparateUpdates (error: RejectedError): boolean {
  return error.problem.status === 413 || mayLackUpdatesInImports(error)
}

export function isDenied (error: unknown): boolean {
  return error instanceof RejectedError && (error.code === 'FORBIDDEN' || error.code === 'UNAUTHENTICATED')
}

function explain (error: RejectedError, changes: Array<Change | MissingUpdate>): Error {
  const { status, code, pointer, field } = error.problem
  const place = /^\/changes\/(\d+)/.exec(pointer ?? field ?? '')?.[1]
  if (place === undefined) {
    if (lacksRoute(error)) return new OldNodeError()
    if (status === 413 && code !== 'PROPOSAL_TOO_LARGE') return new NotAtomicError('the node or a proxy rejects a request of this size')
  }
  // After other errors, such as a timeout, the write may still commit.
  if (isDenied(error) || (place === undefined && code !== 'WRITE_REJECTED' && code !== 'QUOTA_EXCEEDED')) return error
  const change = place === undefined ? '' : `${targetOf(changes[Number(place)]!)}: `
  const reason = reasonOf({ ...error.problem, detail: error.message })
  return new ExplainedError(`nothing was written.\n${change}${reason}`)
}

import { stringify, type ParsedUrlQueryInput } from 'node:querystring'
import { ExplainedError } from '../../../model/explained-error.ts'
import { RejectedError, type Call } from '../call.ts'
import { tenantPath } from '../paths.ts'

/** An atomic write that a command has made. */
export interface Write {
  /** All changes are in this tenant or its descendants. */
  tenant: string
  /** Set if the command concerns only one collection. */
  collection?: string | undefined
  /** The revision before the write. */
  previous: number
  /** The last revision of the write. Equals `previous` if the command changed nothing. */
  revision: number
}

interface Change {
  revision: number
  type: string
  tenant: string
  collection?: string
  key?: string
}

/** The part of a tenant that a revert sets back. */
type Scope = { descendants: boolean } | { collection: string, key?: string }

/** Reverts a write, unless this would also undo a later write. Returns a sentence with the result. */
export async function undoWrite (call: Call, { tenant, previous, revision }: Write): Promise<string> {
  try {
    const scope = narrowestScope(await readChanges(call, { tenant, descendants: true }, previous, revision))
    const revert = async (fields: object): Promise<{ revision: number, plan: string }> => (
      await call('POST', `${tenantPath(tenant)}/revert`, { revision: previous, ...scope, ...fields })).body as never
    const { plan, revision: plannedAt } = await revert({ dryRun: true })
    // The plan guards against changes after this check.
    const [later] = await readChanges(call, { tenant, ...scope }, revision, plannedAt)
    if (later !== undefined) return `The write remains, because a revert would also undo the later revision ${later.revision}.`
    const done = await revert({ plan, message: `Revert revision ${revision}, which a consumer did not apply` })
    return `The write was undone at revision ${done.revision}.`
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    const isUnknown = !(error instanceof RejectedError) || error.cause.status === 504
    return `The write ${isUnknown ? 'may remain' : 'remains'}, because the revert failed: ${error.message}`
  }
}

function narrowestScope (changes: Change[]): Scope {
  const [first] = changes
  const all = (field: keyof Change): boolean => changes.every((change) => change[field] === first![field])
  if (first === undefined) throw new ExplainedError('the history no longer contains the write.')
  if (!all('tenant') || changes.some(({ type }) => type.startsWith('tenant-'))) return { descendants: true }
  if (!all('collection') || first.type === 'collection-create') return { descendants: false }
  return { collection: first.collection!, ...all('key') && first.key !== undefined && { key: first.key } }
}

/** Omits events, because a revert leaves them alone. */
async function readChanges (call: Call, filter: ParsedUrlQueryInput, after: number, until: number): Promise<Change[]> {
  const found: Change[] = []
  for (let since = after; since < until;) {
    const query = stringify({ ...filter, since })
    const { changes, lastRevision } = (await call('GET', `/changes?${query}`)).body as { changes: Change[], lastRevision: number }
    found.push(...changes.filter(({ revision, type, key }) => revision <= until && (type !== 'put' || key !== undefined)))
    since = lastRevision
  }
  return found
}

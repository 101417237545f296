import type { ChangewellError } from './error.ts'
import type { LeaseInfo } from './lease.ts'
import type { Comparison } from './writes.ts'

/** The key of a holder, with its fencing token as the revision. */
type HolderKey = Required<Comparison>

/** A change from the feed of a lock. */
export interface LockChange {
  revision: number
  type: string
  tenant?: string
  key?: string
  lease?: string
  expired?: boolean
  author?: string
  proposal?: number
  approver?: string
}

export interface LossPage {
  changes: LockChange[]
  lastRevision: number
  atEnd: boolean
}

/** The requests of `findLoss`. Their errors have the `code` of the server. */
export interface LossSources {
  lease: () => Promise<Pick<LeaseInfo, 'keys' | 'keyCount'>>
  page: (path: string) => Promise<LossPage>
}

/** Describes how a change has ended a lock. Returns undefined if the change does not end it. */
export function lossBy (change: LockChange, { tenant, collection, key }: HolderKey): string | undefined {
  const approval = change.approver === undefined ? '' : ` (proposal ${change.proposal}, approved by ${change.approver})`
  const by = change.author === undefined ? '' : ` by ${change.author}${approval}`
  if (change.type === 'tenant-delete') return `The tenant ${tenant} was deleted${by}.`
  if (change.type === 'collection-delete') return `The collection ${collection} was deleted${by}.`
  if (change.type === 'tenant-rename' && change.tenant !== tenant) return `The tenant ${tenant} was renamed to ${change.tenant}${by}.`
  if (change.key !== key) return undefined
  if (change.type === 'put') return `The key ${key} was overwritten${by}.`
  if (change.lease === undefined) return `The key ${key} was deleted${by}.`
  return change.expired === true ? `The lease ${change.lease} has expired.` : `The lease ${change.lease} was revoked${by}.`
}

/** Asks the server why the key of a holder is not in its place. Never rejects. */
export async function findLoss (holder: HolderKey, sources: LossSources): Promise<string> {
  const { tenant, collection, key } = holder
  const unknown = `The key ${key} is gone, and the server has not reported why.`
  const lease = await sources.lease().catch(() => undefined)
  if (lease !== undefined && lease.keyCount > 0) {
    // The caller may not be allowed to read the tenant under its new name.
    const name = lease.keys[0]?.tenant
    if (name !== tenant) return `The tenant ${tenant} was renamed${name === undefined ? '' : ` to ${name}`}.`
  }
  try {
    return await lossInHistory(holder, sources) ?? unknown
  } catch (error) {
    const { code } = error as ChangewellError
    if (code === 'REVISION_LOST') return `The cluster was restored to a state without the key ${key}.`
    if (code === 'COLLECTION_NOT_FOUND') return `The collection ${collection} was deleted.`
    if (code !== 'TENANT_NOT_FOUND') return unknown
    // A lease that has ended cannot show where its key was.
    return `The tenant ${tenant} was deleted${lease === undefined ? ' or renamed' : ''}.`
  }
}

async function lossInHistory (holder: HolderKey, sources: LossSources): Promise<string | undefined> {
  const { tenant, collection, key } = holder
  const filter = Object.entries({ tenant, collection, key }).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
  for (let since = holder.revision; ;) {
    const { changes, lastRevision, atEnd } = await sources.page(`/changes?${filter.join('&')}&since=${since}`)
    for (const change of changes) {
      // The feed of a name starts with the tenant or collection that has the name today.
      if (change.type === 'tenant-create') return `The tenant ${tenant} was replaced by a new one.`
      if (change.type === 'collection-create') return `The collection ${collection} was deleted and created again.`
      const loss = lossBy(change, holder)
      if (loss !== undefined) return loss
    }
    if (atEnd) return undefined
    since = lastRevision
  }
}

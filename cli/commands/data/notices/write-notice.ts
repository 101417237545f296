import { countText } from '../../../../lib/amounts.ts'
import type { Change, Key, TenantHistory } from '../../../../presentation/responses.ts'
import { authorText } from '../../../../presentation/author-text.ts'
import { commitLink } from '../../../../presentation/commit-text.ts'
import { parseEnvelope } from '../../../../model/json/envelope.ts'
import type { RawJson } from '../../../../model/json/raw-json.ts'
import { reviewOf } from '../../../../model/proposal-record.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { isTopLevel } from '../../../api/inheritance.ts'
import { keyPath, tenantPath } from '../../../api/paths.ts'
import type { Subtree } from '../../../api/subtree.ts'
import { findReachedRollouts } from '../../../api/tenant-rollouts.ts'
import { withNote } from '../../../terminal/expiry.ts'
import { reviewText, type UndoneKind } from '../../../terminal/review-text.ts'
import type { LineChange } from '../../../writes/change-line.ts'
import { describePromotion, parseWithChanges } from '../../../writes/listed-changes.ts'
import { changesMax, type Notice } from './notice.ts'
import { getterOf, type Watched } from './watched.ts'

export type FeedChange = Change<RawJson> & { tenant: string }

/** The part of an atomic write that a feed contains. */
export interface FeedWrite {
  /** The last revision of the whole write. */
  revision: number
  /** The first changes. Never empty. */
  changes: FeedChange[]
  changeCount: number
  /** The nearest tenant that contains all changes. */
  tenant: string
}

type PastChange = TenantHistory<RawJson>['changes'][number] & { tenant: string }

/** Adds the old values from the history, because a feed has only the new ones. */
export async function writeNotice (watched: Watched, write: FeedWrite): Promise<Notice> {
  return await noticeOf(watched, write, await readPast(watched, write))
}

/** Describes the part of an earlier write that has reached a tenant. Returns null if the history lacks it. */
export async function pastWriteNotice (
  watched: Watched, { tenant, tenantId }: Subtree, revision: number
): Promise<Notice | null> {
  const path = `${tenantPath(tenantId)}/history?inherit=true&consistency=linearizable&before=${revision + 1}&limit=${changesMax}`
  const body = await watched.read(path).catch(nullIfRefused)
  const page = body === null ? [] : parseWithChanges<{ changes: PastChange[] }>(body).changes
  const [last] = page
  if (last === undefined || (last.writeEnd ?? last.revision) < revision) return null
  const changes = page.filter((change) => change.previous === last.previous && change.tenant === last.tenant).reverse()
  const write = { revision: last.writeEnd ?? last.revision, changes, changeCount: changes.length, tenant }
  return await noticeOf(watched, write, new Map(changes.map((change) => [change.revision, change])))
}

async function noticeOf (watched: Watched, write: FeedWrite, past: Map<number, PastChange>): Promise<Notice> {
  const { revision, changeCount, tenant } = write
  const changes: Array<FeedChange & LineChange> = []
  for (const change of write.changes) {
    const found = past.get(change.revision)
    if (found !== undefined) changes.push({ ...found, ...await readInherited(watched, found) })
    else changes.push({ ...change, ...change.key !== undefined && { beforeUnknown: true } })
  }
  // An inherited change can lack the author.
  const signed = changes.find(({ author }) => author !== undefined) ?? changes[0]!
  const { timestamp, author, root, actor } = signed
  const { message } = changes.find((change) => change.message !== undefined) ?? {}
  const { promotedFrom } = changes.find((change) => change.promotedFrom !== undefined) ?? {}
  const person = author === undefined ? '' : ` by ${authorText(author, signed)}`
  const review = reviewText(signed, await undoneKindOf(watched, signed))
  const head = withNote(`${countText(changeCount, 'change')} in ${tenant}${person}`, review)
  return {
    type: 'write',
    id: `write-${revision}`,
    timestamp,
    lines: [withNote(head, promotedFrom && describePromotion(promotedFrom)), ...message ? [`"${message}"`] : [], commitLink(signed) ?? []].flat(),
    page: `changes/${signed.revision}`,
    fields: { revision, tenants: [tenant], author, root, actor, ...reviewOf(signed), message },
    changes,
    changeCount,
  }
}

/** Without a record, returns the word of release 0.3.0. */
async function undoneKindOf (watched: Watched, { undoneProposal: id, tenant }: FeedChange): Promise<UndoneKind> {
  if (id === undefined) return 'proposal'
  const get = getterOf(watched)
  const record = await get<{ needsApproval: boolean }>(`/proposals/${id}`).catch(nullIfRefused) ??
    (await findReachedRollouts(get, [tenant], { id: String(id) }))[0]
  return record?.needsApproval === false ? 'rollout' : 'proposal'
}

/** Returns the changes that the history still has, by revision. */
async function readPast (watched: Watched, { changes }: FeedWrite): Promise<Map<number, PastChange>> {
  const { collection, read } = watched
  // The name at the time of the write also finds a tenant that was deleted since.
  const tenant = changes[0]!.tenant.split('/', watched.tenant.split('/').length).join('/')
  const query = new URLSearchParams({ consistency: 'linearizable' })
  if (collection !== undefined) query.set('collection', collection)
  if (changes.some(({ from }) => from !== undefined)) query.set('inherit', 'true')
  const found = new Map<number, PastChange>()
  let wanted = changes.map(({ revision }) => revision)
  while (wanted.length > 0) {
    const path = `${tenantPath(tenant)}/history?${query}&before=${wanted.at(-1)! + 1}&limit=${wanted.length}`
    const body = await read(path).catch(nullIfRefused)
    if (body === null) break
    const page = parseWithChanges<{ changes: PastChange[], next: number | null }>(body)
    for (const change of page.changes) if (wanted.includes(change.revision)) found.set(change.revision, change)
    wanted = wanted.slice(0, -1).filter((revision) => revision < (page.next ?? 0))
  }
  return found
}

/** Finds the inherited value that a new key overrides, or that applies again after a deletion. */
async function readInherited ({ read }: Watched, change: PastChange): Promise<Pick<LineChange, 'inherited' | 'inheritedFrom'>> {
  const { type, tenant, collection, key, before, from } = change
  const addsOrRemoves = type === 'delete' || (type === 'put' && before === undefined)
  if (!addsOrRemoves || key === undefined || from !== undefined || isTopLevel(tenant)) return {}
  const revision = type === 'delete' ? change.writeEnd ?? change.revision : change.previous
  const path = `${keyPath({ tenant, collection: collection! }, key)}?inherit=true&revision=${revision}`
  const body = await read(path).catch(nullIfRefused)
  if (body === null) return {}
  const value = parseEnvelope(body, Infinity) as Key<RawJson>
  return value.from === undefined || value.from === tenant ? {} : { inherited: value.data!, inheritedFrom: value.from }
}

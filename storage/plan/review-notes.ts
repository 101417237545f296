import { groupBy } from '../../lib/group-by.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { parentOf } from '../../model/names.ts'
import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import { reviewNotesMax, type ReviewNote } from '../../model/review-note.ts'
import { recipientFaultOf, type TenantRecipient } from '../../model/sealed/faults.ts'
import { findSimilarKey, type NamePage } from '../../model/similar-key.ts'
import type { StoredValue } from '../../model/types.ts'
import type { CachedDatabase } from '../read/inheritance.ts'
import { ownRecipients } from '../read/recipients.ts'
import { readKeys, readValue } from '../read/values.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import { sourcesOf } from '../rows/sources.ts'
import type { KeyNames } from './planned-changes.ts'
import type { ProposalReach } from './proposal-reach.ts'

type Database = CachedDatabase & { readonly access: AccessRecords }

/** The search for similar keys reads up to four pages of each source, for this many new keys. */
const newKeysMax = 20
const firstPage = { after: null, limit: 1000, scanMax: 2000, bytesMax: 256 * 1024 }

/** Compares the changes of keys in a proposal with the current data. */
export async function readReviewNotes (
  database: Database, { changes }: ProposalContent, reach: ProposalReach
): Promise<ReviewNote[]> {
  const byKey = groupBy(changes.filter(({ key }) => key !== undefined), idOf)
  const notes: ReviewNote[] = []
  const slices = new Slices()
  let newKeys = 0
  for (const own of byKey.values()) {
    if (slices.isOver) await slices.next()
    const { tenant, collection = '', key = '', type, before, inherited } = own.at(-1)!
    const place = { tenant, collection, key }
    const row = database.catalog.tenantByName(tenant)?.collections.get(collection)
    const current = row === undefined ? null : await readValue(database.cache, row.tenant, row.id, key)
    if (current !== null) for (const type of endingsOf(current, own)) notes.push({ type, ...place })

    if (type !== 'put' || (before ?? inherited) !== undefined || newKeys++ >= newKeysMax) continue
    const similar = await findSimilarKey(key, (prefix) => readNames(database, place, prefix))
    // The deletion of the other key corrects a spelling.
    const isCorrection = similar !== undefined && byKey.get(idOf({ ...place, key: similar }))?.at(-1)!.type === 'delete'
    if (similar !== undefined && !isCorrection) notes.push({ type: 'similar-key', ...place, detail: similar })
  }
  return [...notes, ...await findRecipientNotes(database, reach, slices)]
}

function idOf ({ tenant, collection, key }: Partial<KeyNames>): string {
  return JSON.stringify([tenant, collection, key])
}

/** @param changes all changes of the key, in order */
function * endingsOf (current: StoredValue, changes: ProposedChange[]): Generator<ReviewNote['type']> {
  const { type, ttlSeconds, keepPrevious } = changes.at(-1)!
  const hasPermanent = (current.ttlSeconds ?? current.lease) === undefined || current.previousJson !== undefined
  if (current.lease !== undefined) yield 'lease-removed'
  if (type === 'delete') return
  if (ttlSeconds === undefined) {
    if (current.ttlSeconds !== undefined) yield 'made-permanent'
    return
  }
  const replacing = changes.findLast((change) => change.keepPrevious !== true)
  const returns = replacing === undefined ? hasPermanent : replacing.type === 'put' && replacing.ttlSeconds === undefined
  if (!returns && hasPermanent) yield 'permanent-value-replaced'
  else if (!returns && keepPrevious === true) yield 'no-value-returns'
}

/** Stops after one note more than a review lists. */
async function findRecipientNotes (
  database: Database, { sealed }: ProposalReach, slices: Slices
): Promise<ReviewNote[]> {
  const byGroup = new Map<string[], TenantRecipient[]>()
  const notes: ReviewNote[] = []
  for (const { place, keyIds, readers } of sealed.values()) {
    if (slices.isOver) await slices.next()
    for (const group of readers) {
      if (!byGroup.has(group)) byGroup.set(group, await recipientsOf(database, group, slices))
    }
    const fault = recipientFaultOf(keyIds, readers.flatMap((group) => byGroup.get(group)!))
    if (fault !== null) notes.push({ ...fault, ...place })
    if (notes.filter(({ type }) => type === fault?.type).length > reviewNotesMax) break
  }
  return notes
}

/** Returns each key once. A tenant that the write creates gets the recipients of its ancestors. */
async function recipientsOf (
  { catalog, access }: Database, readers: string[], slices: Slices
): Promise<TenantRecipient[]> {
  const found = new Map<string, TenantRecipient>()
  const tenants = new Set(readers)
  // The loop also visits the added names.
  for (const tenant of tenants) {
    if (slices.isOver) await slices.next()
    if (tenant.includes('/')) tenants.add(parentOf(tenant))
    const node = catalog.tenantByName(tenant)
    if (node === null) continue
    for (const { name, keyId } of ownRecipients(access, node)) found.set(keyId, { name, tenant, keyId })
  }
  return [...found.values()]
}

async function readNames ({ catalog, store }: Database, place: KeyNames, prefix: string): Promise<NamePage> {
  const tenant = catalog.tenantByName(place.tenant)
  const names: NamePage = { keys: [], next: null }
  for (const { collection } of tenant === null ? [] : sourcesOf(catalog, tenant, place.collection)) {
    const { values, next } = await readKeys(store, collection.tenant, collection.id, { ...firstPage, prefix })
    names.keys.push(...values.map(({ key }) => ({ key })))
    names.next ??= next
    if (names.keys.length >= firstPage.limit) return { ...names, next: names.keys.at(-1)!.key }
  }
  return names
}

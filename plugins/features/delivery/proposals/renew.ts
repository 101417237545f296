import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { findTakenBack } from '../../../../model/json/taken-back.ts'
import { isWithin } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import {
  isActive, operationOf, type ProposalContent, type ProposedChange,
} from '../../../../model/proposal-record.ts'
import type { Signal } from '../../../../model/requests.ts'
import type { StageRequest } from '../../../../model/rollout-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { exists, pathOf } from '../../../../storage/plan/proposal-conflict.ts'
import { planProposalContent } from '../../../../storage/plan/proposal-content.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { readValue } from '../../../../storage/read/values.ts'
import type { Catalog } from '../../../../storage/rows/catalog.ts'
import { findProposal } from './act.ts'
import { Permitted } from './permitted.ts'
import { requestedStagesOf } from './stages.ts'
import { submit, type Submitted } from './submit.ts'

interface Renewal {
  id: number
  message?: string
  stages?: StageRequest[]
  /** Replaces the intended effects of the proposal. */
  expect?: Signal[]
}

/**
 * Proposes the values of a proposal again, against the current data and in the name of the caller.
 *
 * @throws Problem RENEWAL_REFUSED if the same changes would now mean something else
 */
export async function renew (app: FastifyInstance, request: FastifyRequest, renewal: Renewal): Promise<Submitted> {
  return await renewOnce(app, request, renewal).catch((error: unknown) => {
    // The leader can mark the proposal as outdated at the same time.
    if (!(error instanceof Problem) || error.code !== 'PROPOSAL_CHANGED') throw error
    return renewOnce(app, request, renewal)
  })
}

async function renewOnce (
  app: FastifyInstance, request: FastifyRequest, { id, message, stages, expect }: Renewal
): Promise<Submitted> {
  const { database } = app
  const refusal = (reason: string): Problem => new Problem('RENEWAL_REFUSED', { id, reason })
  const record = await findProposal(app, request, id)
  const earlier = await readProposalContent(database.store, id)
  // The content can be newer than the record.
  if (earlier.isErased) throw refusal('its values were erased')
  new Permitted(app.access.of(request), database.access, record).assert('renew')
  const otherTenant = findOtherTenant(database.catalog, earlier)
  if (otherTenant !== null) throw refusal(otherTenant)
  const toOperations = (changes: ProposedChange[]) => (
    changes.map((change) => operationOf(change, message ?? record.message)))
  const { changes, ...conditions } = await planProposalContent(database, { then: toOperations(earlier.changes) })
  const takenBack = await findTakenBackChange(earlier.changes, changes)
  if (takenBack !== null) throw refusal(takenBack)
  const missing = await withoutDone(database, changes)
  if (missing.length === 0) throw new Problem('PROPOSAL_STATE', { id, state: 'without effect on the current data', action: 'renew' })

  const mayWrite = record.scope.every((tenant) => app.access.of(request).can('write', tenant))
  const wanted = stages ?? requestedStagesOf(record)
  const propose = record.needsApproval || !mayWrite || wanted?.length === 0
  // The conditions keep the results of the checks above valid.
  const write = { ...conditions, then: toOperations(missing), skipsSchemas: earlier.skipsSchemas === true }
  // Only the token of the new author can confirm the commit.
  const stated = record.commit === undefined ? {} : { commit: { id: record.commit, url: record.commitUrl } }
  const submitted = await submit(app, request, { ...write, ...stated }, {
    propose,
    expect: expect ?? record.rollout?.expect ?? [],
    ...wanted === undefined ? { rollout: !propose } : { stages: wanted },
    ...isActive(record) && { replaces: { id, version: record.version } },
  }).catch((error: unknown) => {
    if (!(error instanceof Problem) || !error.code.endsWith('_NOT_EMPTY')) throw error
    throw refusal(`${pathOf(error.params as { tenant: string })} has got new content, which the proposal does not delete`)
  })
  if (submitted === null) throw refusal('its stages came from a protection that no longer applies')
  return submitted
}

/** Says why a name no longer stands for the tenant that the author meant, or returns null. See also `Permitted`. */
function findOtherTenant (catalog: Catalog, { changes, expectedTenantNames }: ProposalContent): string | null {
  const changed = [...new Set(changes.map(({ tenant }) => tenant))]
  for (const { id, name } of expectedTenantNames) {
    if (name === null || catalog.tenant(id)?.name === name || !changed.some((each) => isWithin(each, name))) continue
    const successor = catalog.tenantByName(name)
    // An undo restores a deleted tenant with a new id.
    const isRestored = [...successor?.collections.values() ?? []].some(({ continues = [] }) => (
      continues.some(({ tenant }) => tenant === Number(id))))
    if (successor !== null && !isRestored) return `the name ${name} now belongs to another tenant`
  }
  const deleted = new Set(changes.filter(({ type }) => type === 'tenant-delete').map(({ tenant }) => tenant))
  const taken = changes.find(({ type, tenant, ring }) => {
    const existing = type === 'tenant-create' && !deleted.has(tenant) ? catalog.tenantByName(tenant) : null
    return existing !== null && existing.ring !== ring
  })
  return taken === undefined ? null : `another write has created ${taken.tenant}, but ${taken.ring ? 'not ' : ''}as a ring`
}

/** A proposal has whole values, also if its author has edited one part. Both lists have the same order. */
async function findTakenBackChange (earlier: ProposedChange[], current: ProposedChange[]): Promise<string | null> {
  const slices = new Slices()
  for (const [at, change] of current.entries()) {
    if (slices.isOver) await slices.next()
    if (change.type !== 'put') continue
    const { before, inherited } = earlier[at]!
    const part = findTakenBack([before ?? inherited, change.data, change.before ?? change.inherited])
    if (part === null) continue
    return `it would take back a later change to ${part} in the key ${JSON.stringify(change.key)} of ${pathOf(change)}`
  }
  return null
}

async function withoutDone (database: Database, changes: ProposedChange[]): Promise<ProposedChange[]> {
  const slices = new Slices()
  const written = new Set<string>()
  const missing: ProposedChange[] = []
  for (const change of changes) {
    if (slices.isOver) await slices.next()
    const place = JSON.stringify([change.tenant, change.collection, change.key])
    // `before` and the catalog say nothing about a place that an earlier change of the proposal has written.
    if (!written.has(place) && await isDone(database, change)) continue
    written.add(place)
    missing.push(change)
  }
  return missing
}

async function isDone ({ catalog, cache }: Database, change: ProposedChange): Promise<boolean> {
  const { type, tenant, collection, key, data, before, ttlSeconds, tags = [] } = change
  if (type.endsWith('-create')) return exists(catalog, change)
  if (type.endsWith('-delete')) return !exists(catalog, change)
  if (type !== 'put' || data !== before) return data === before
  // Readers can wait for a change with these tags.
  if (key === undefined || ttlSeconds !== undefined || tags.length > 0) return false
  const row = catalog.tenantByName(tenant)?.collections.get(collection!)
  const current = row === undefined ? null : await readValue(cache, row.tenant, row.id, key)
  return current !== null && (current.ttlSeconds ?? current.lease) === undefined
}

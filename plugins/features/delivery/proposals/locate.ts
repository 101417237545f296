/* A proposal has the names that its tenants had. Rights refer to current names, which other tenants can take. */
import { isWithin, parentOf } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import { writeOf, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import type { Catalog, TenantNode } from '../../../../storage/rows/catalog.ts'

export interface LocatedProposal extends ProposalRecord {
  /**
   * Set if a tenant has lost its name. These names replace `tenants` and `scope` in all checks of rights. An ancestor,
   * or `*`, stands for a tenant that no longer exists.
   */
  moved?: Pick<ProposalRecord, 'tenants' | 'scope'> & { isRenamed: boolean }
}

/** The ids of tenants, by their names at the time of a proposal. */
type Ids = ReadonlyMap<string, number>

/** By the list `tenants`, which all versions of a record share. */
const knownIds = new WeakMap<string[], Ids>()

/** Finds the tenants of a proposal. Reads its content once, if a tenant is new, renamed or deleted. */
export async function locate (database: Database, record: ProposalRecord): Promise<LocatedProposal> {
  if (record.tenants.every((name) => hasKeptName(database.catalog, name, record))) return record
  const ids = knownIds.get(record.tenants) ?? await readIds(database, record)
  const nameOf = (name: string): string => currentName(database.catalog, record, ids, name)
  const tenants = record.tenants.map(nameOf)
  if (tenants.every((name, at) => name === record.tenants[at])) return record
  const isRenamed = tenants.some((name, at) => name !== '*' && !isWithin(record.tenants[at]!, name))
  return { ...record, moved: { tenants, scope: record.scope.map(nameOf), isRenamed } }
}

async function readIds ({ store }: Database, { id, tenants }: ProposalRecord): Promise<Ids> {
  try {
    const { expectedTenantNames } = await readProposalContent(store, id)
    const ids = new Map(expectedTenantNames.flatMap(({ id, name }) => name === null ? [] : [[name, Number(id)]]))
    knownIds.set(tenants, ids)
    return ids
  } catch (error) {
    // The table has just dropped the proposal.
    if (error instanceof Problem && error.code === 'PROPOSAL_NOT_FOUND') return new Map()
    throw error
  }
}

function currentName (catalog: Catalog, record: ProposalRecord, ids: Ids, name: string): string {
  if (name === '' || name === '*') return '*'
  if (hasKeptName(catalog, name, record)) return name
  const id = ids.get(name)
  const tenant = id === undefined ? null : catalog.tenantById(id)
  if (tenant !== null) return tenant.name
  const parent = parentOf(name)
  const above = currentName(catalog, record, ids, parent)
  if (id !== undefined || !record.tenants.includes(name)) return above
  // The proposal creates this tenant. The name below its parent counts, unless another tenant has taken it.
  if (parent !== '' && segmentsOf(above) !== segmentsOf(parent)) return above
  const wanted = parent === '' ? name : above + name.slice(parent.length)
  return isCreatedBy(record, catalog.tenantByName(wanted)) ? wanted : above
}

/** A rename keeps this number, so a smaller one means an ancestor. */
function segmentsOf (name: string): number {
  return name === '*' ? 0 : name.split('/').length
}

/** The id of a tenant is the revision of its creation. Until the write of the proposal, the name must be free. */
function isCreatedBy (record: ProposalRecord, tenant: TenantNode | null): boolean {
  const write = writeOf(record)
  if (write?.previous === undefined) return tenant === null
  return tenant !== null && write.previous < tenant.id && tenant.id <= write.revision
}

/** The revision of a tenant is that of its creation or its last rename. */
function hasKeptName (catalog: Catalog, name: string, { events }: ProposalRecord): boolean {
  const tenant = catalog.tenantByName(name)
  return tenant !== null && tenant.path.every((id) => catalog.tenantById(id)!.revision <= events[0]!.revision)
}

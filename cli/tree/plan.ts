import { createHash } from 'node:crypto'
import type { WaitCause } from '../../formats/mark/state.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { parentOf } from '../../model/names.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { renderChange, type Change } from '../api/change.ts'
import type { Target } from '../api/target.ts'
import { isTemporary } from '../terminal/expiry.ts'
import { emptyCollection, isSameJson, type Collection, type Tree } from './tree.ts'

export interface PlannedChange extends Change {
  /** The value or the schema that the change replaces or deletes. */
  before?: Buffer | undefined
}

/** A change that would take back what the folder has not seen. */
export interface HeldChange {
  change: PlannedChange
  /** With `taken-back`, the cluster has the state from before the folder. With `conflict`, both have changed. */
  reason: 'unseen' | 'taken-back' | 'conflict'
  /** The short id of the commit that has last written the item, and the revision before that write. */
  commit?: string | undefined
  previousRevision?: number | undefined
  /** Set if the job cannot succeed while it leaves the change out. See `Decision`. */
  decision?: 'ask' | 'report' | undefined
  /** The later write of the key. */
  write?: { revision: number, timestamp: string, author: string | undefined }
}

export interface Obstacle {
  cause: WaitCause
  /** Sentences for a terminal. */
  reason: string
}

/** Changes that `--partial` leaves for a later write. */
export interface DeferredUnit extends Obstacle {
  changes: PlannedChange[]
}

export interface Plan {
  /** Identifies the changes and the data that they replace. */
  id: string
  /** In the order of the write. */
  changes: PlannedChange[]
  /** The deletions that the plan leaves out. */
  kept: PlannedChange[]
  held: HeldChange[]
  /** Also contains the conflicts of `held`, and `blocked`. Empty without `--partial`. */
  deferred: DeferredUnit[]
  /** Keys of the folder that have a value with a lease or an expiry in the cluster. */
  skipped: Array<{ tenant: string, collection: string, key: string }>
  /** Deletions and puts that must wait: the permanent value differs from the folder, but a temporary one hides it. */
  blocked: PlannedChange[]
  /** Number of keys that already have their value. */
  unchanged: number
  /** Number of child tenants, collections, schemas and keys that both sides have. */
  common: number
}

interface PlanOptions {
  deletes: boolean
  /** Missing ancestors of the top tenant, the highest first. */
  parents: string[]
  /** Selects the changes that the plan leaves out. With it, a key that has only a temporary value is blocked. */
  hold?: ((changes: PlannedChange[]) => HeldChange[]) | undefined
}

type Findings = Omit<Plan, 'id' | 'held' | 'deferred'>

/**
 * Returns the changes that make the cluster equal to a folder. Sends nothing.
 *
 * @throws ExplainedError if a tenant is a ring on only one side
 */
export function planChanges (wanted: Tree, current: Tree, options: PlanOptions): Plan {
  assertSameRings(wanted, current)
  const found: Findings = { changes: [], kept: [], skipped: [], blocked: [], unchanged: 0, common: 0 }
  for (const tenant of options.parents) found.changes.push({ type: 'tenant-create', tenant })
  for (const [tenant, collections] of wanted) {
    if (!current.has(tenant)) found.changes.push({ type: 'tenant-create', tenant, ...wanted.rings.has(tenant) && { ring: true } })
    else if (wanted.has(parentOf(tenant))) found.common++
    for (const [collection, content] of collections) {
      const existing = current.get(tenant)?.get(collection)
      if (existing === undefined) found.changes.push({ type: 'collection-create', tenant, collection })
      else found.common++
      addWrites(found, { tenant, collection }, content, existing ?? emptyCollection(), options)
    }
  }
  const deletions = [...deletionsOf(wanted, current)]
  const hidden = [...hiddenDeletionsOf(wanted, current)]
  const possible = options.deletes ? found.changes.concat(deletions) : found.changes
  const waiting = options.deletes ? found.blocked.concat(hidden) : found.blocked
  const held = options.hold?.(possible.concat(waiting)) ?? []
  const omitted = new Set(held.map(({ change }) => change))
  const changes = possible.filter((change) => !omitted.has(change)).sort(bySharing)
  addSchemaConditions(changes, current)
  const blocked = waiting.filter((change) => !omitted.has(change))
  const kept = options.deletes ? [] : deletions.concat(hidden)
  return { ...found, id: idOf(changes), changes, held, deferred: [], blocked, kept }
}

/** Returns a plan without the changes of some units. */
export function withDeferred (plan: Plan, deferred: DeferredUnit[]): Plan {
  const omitted = new Set(deferredChangesOf({ deferred }))
  const changes = plan.changes.filter((change) => !omitted.has(change))
  return { ...plan, id: idOf(changes), changes, deferred }
}

export function deferredChangesOf ({ deferred }: Pick<Plan, 'deferred'>): PlannedChange[] {
  return deferred.flatMap(({ changes }) => changes)
}

/** Returns true if a person must choose between the folder and the cluster. */
export function isConflict ({ reason, decision }: HeldChange): boolean {
  return reason === 'conflict' || decision === 'ask'
}

function assertSameRings (wanted: Tree, current: Tree): void {
  for (const tenant of wanted.keys()) {
    const isRing = current.rings.has(tenant)
    if (!current.has(tenant) || wanted.rings.has(tenant) === isRing) continue
    const fault = isRing
      ? 'is a ring in the cluster, but not in the folder. Set "ring" to true in its file _tenant'
      : 'is a ring in the folder, but not in the cluster. Remove "ring" from its file _tenant'
    throw new ExplainedError(escapeLine(`nothing was written, because ${tenant} ${fault}, or delete the tenant first.`))
  }
}

/** The first change that could replace or delete a schema of a collection gets the condition. */
function addSchemaConditions (changes: PlannedChange[], current: Tree): void {
  const covered = new Set<Collection>()
  for (const change of changes) {
    if (change.pattern === undefined && change.type !== 'collection-delete') continue
    const existing = current.get(change.tenant)?.get(change.collection!)
    if (existing === undefined || covered.has(existing)) continue
    covered.add(existing)
    change.ifSchemas = Object.fromEntries([...existing.schemas].map(([pattern, text]) => [pattern, text.toString()]))
  }
}

/** Sharing ends first and starts last, so that descendants never see values of a state that was not shared. */
function bySharing (a: Change, b: Change): number {
  const rankOf = ({ shared }: Change): number => shared === undefined ? 0.5 : Number(shared)
  return rankOf(a) - rankOf(b)
}

/** Returns true if a change takes a tenant, a collection, a key, a schema or the sharing away. */
export function isRemoval ({ type, schema, shared }: Change): boolean {
  return type.endsWith('delete') || schema === null || shared === false
}

function addWrites (
  found: Findings, target: Target, wanted: Collection, current: Collection, { hold }: PlanOptions
): void {
  if (wanted.shared && !current.shared) found.changes.push({ type: 'collection-update', ...target, shared: true })
  for (const [pattern, schema] of wanted.schemas) {
    const before = current.schemas.get(pattern)
    if (before !== undefined) found.common++
    if (before === undefined || !isSameJson(before, schema)) {
      found.changes.push({ type: 'collection-update', ...target, pattern, schema, before })
    }
  }
  for (const { key, data } of wanted.values.values()) {
    const value = current.values.get(key)
    if (value !== undefined) found.common++
    const returnsToOther = value?.previousJson !== undefined && !isSameJson(Buffer.from(value.previousJson), data)
    const vanishes = hold !== undefined && value !== undefined && isTemporary(value) && value.previousJson === undefined
    if (returnsToOther || vanishes) found.blocked.push({ type: 'put', ...target, key, data })
    else if (value !== undefined && isTemporary(value)) found.skipped.push({ ...target, key })
    else if (value !== undefined && isSameJson(value.data, data)) found.unchanged++
    else found.changes.push({ type: 'put', ...target, key, ifRevision: value?.revision ?? 0, data, before: value?.data })
  }
}

/** The node deletes only empty collections and tenants, so their content comes first. */
function * deletionsOf (wanted: Tree, current: Tree): Generator<PlannedChange> {
  // A key with a lease or an expiry keeps its collection and its tenants.
  const occupied = new Set<string>()
  for (const [tenant, collections] of [...current].reverse()) {
    for (const [collection, content] of collections) {
      const remaining = wanted.get(tenant)?.get(collection)
      yield * deletionsIn({ tenant, collection }, remaining ?? emptyCollection(), content)
      // Each stage of a rollout leaves an empty collection in its ring.
      if (remaining !== undefined || (wanted.rings.has(tenant) && isEmpty(content))) continue
      if ([...content.values.values()].some(isTemporary)) occupied.add(tenant)
      else yield { type: 'collection-delete', tenant, collection }
    }
    if (occupied.has(tenant)) occupied.add(parentOf(tenant))
    else if (!wanted.has(tenant)) yield { type: 'tenant-delete', tenant }
  }
}

function isEmpty ({ values, schemas, shared }: Collection): boolean {
  return values.size === 0 && schemas.size === 0 && !shared
}

function * deletionsIn (target: Target, wanted: Collection, current: Collection): Generator<PlannedChange> {
  for (const [key, value] of current.values) {
    if (wanted.values.has(key) || isTemporary(value)) continue
    yield { type: 'delete', ...target, key, ifRevision: value.revision!, before: value.data }
  }
  for (const [pattern, before] of current.schemas) {
    if (!wanted.schemas.has(pattern)) yield { type: 'collection-update', ...target, pattern, schema: null, before }
  }
  if (current.shared && !wanted.shared) yield { type: 'collection-update', ...target, shared: false }
}

/** Finds the keys that the folder lacks, and whose permanent value will return. */
function * hiddenDeletionsOf (wanted: Tree, current: Tree): Generator<PlannedChange> {
  for (const [tenant, collections] of current) {
    for (const [collection, { values }] of collections) {
      const remaining = wanted.get(tenant)?.get(collection)?.values
      for (const { key, previousJson } of values.values()) {
        if (previousJson !== undefined && !remaining?.has(key)) yield { type: 'delete', tenant, collection, key }
      }
    }
  }
}

/** Returns a change as the JSON of `POST /imports`. */
export function requestText ({ before, ...change }: PlannedChange): string {
  return renderChange(change)
}

function idOf (changes: PlannedChange[]): string {
  const hash = createHash('sha256')
  for (const change of changes) {
    // The id is public, so it must not confirm a guess of a secret. The revision also identifies the old value.
    const before = change.data !== undefined && isSealed(change.data) ? '' : change.before ?? ''
    hash.update(`${requestText(change)}\n`).update(before).update('\n')
  }
  return hash.digest('hex').slice(0, 16)
}

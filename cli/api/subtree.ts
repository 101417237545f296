import { existsSync } from 'node:fs'
import type { Readable } from 'node:stream'
import type { Tenant } from '../../presentation/responses.ts'
import { RejectedError, type Call, type StreamCall } from './call.ts'
import { collectionPath, tenantPath } from './paths.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { shellWord } from '../../lib/shell-word.ts'
import type { Item } from './item.ts'
import { readJson } from './raw-json.ts'
import { readDump, readDumpLines } from './read-dump.ts'
import type { Target } from './target.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { lacksParameter } from './old-node.ts'

/** A tenant with its child tenants, or a collection. */
export interface SubtreeName {
  /** Name of the tenant. */
  tenant: string
  /** Undefined for a tenant. */
  collection?: string | undefined
}

export interface Subtree extends SubtreeName {
  /** Id of the tenant, which does not change when the tenant is renamed. */
  tenantId: string
}

interface FindOptions {
  /** Reads the collection. With `inheriting`, it also finds a collection that the tenant only inherits. */
  collections?: Call
  /** True if the name cannot refer to a tenant. */
  isCollection?: boolean
}

/**
 * Finds a tenant or a collection by its name, such as `acme/web`. If both exist, the tenant is returned.
 *
 * @throws ExplainedError if neither exists
 */
export async function findSubtree (call: Call, name: string, options: FindOptions = {}): Promise<Subtree> {
  return await findCurrentSubtree(call, name, options) ?? throwMissing(name)
}

export function throwMissing (name: string): never {
  const fix = existsSync(name)
    ? `This command reads no files. To compare files with a collection, run: changewell import ${shellWord(name)} TENANT/COLLECTION --dry-run`
    : 'To list all tenants, run: changewell tenants'
  throw new ExplainedError(`there is no tenant or collection ${name}. ${fix}`)
}

/** Explains why a collection was not found. People often name only its tenant. */
export async function missingCollection (call: Call, { tenant, collection }: Target, verb = 'has'): Promise<ExplainedError> {
  const name = `${tenant}/${collection}`
  const isTenant = await findTenant(call, name).catch(() => null) !== null
  const fact = isTenant
    ? `${name} is a tenant, not a collection. Write ${name}/COLLECTION.`
    : `the tenant ${tenant} ${verb} no collection ${collection}.`
  return new ExplainedError(`${fact} To list its collections, run: changewell collections ${shellWord(isTenant ? name : tenant)}`)
}

/** Warns before a command creates a collection with the name of a tenant. People often forget the collection. */
export async function warnIfTenant (call: Call, target: Target): Promise<void> {
  const name = `${target.tenant}/${target.collection}`
  if (target.collection.includes('/') || await findTenant(call, name).catch(() => null) === null) return
  if (await call('GET', collectionPath(target)).then(() => true, () => false)) return
  printWarning(`${name} is also a tenant. This creates the collection ${target.collection} in ${target.tenant}. ` +
    `For a collection in that tenant, write ${name}/COLLECTION.`)
}

/** Returns what a name can mean, in order of precedence: a tenant, and a collection in the parent of this tenant. */
export function meaningsOf (name: string): SubtreeName[] {
  const slash = name.lastIndexOf('/')
  const collection = name.slice(slash + 1).replaceAll('%2F', '/')
  return [{ tenant: name }, ...slash > 0 ? [{ tenant: name.slice(0, slash), collection }] : []]
}

/** Like `findSubtree`, but returns null if the subtree does not exist. */
export async function findCurrentSubtree (
  call: Call, name: string, { collections = call, isCollection = false }: FindOptions = {}
): Promise<Subtree | null> {
  for (const meaning of meaningsOf(name).slice(isCollection ? 1 : 0)) {
    const found = await findTenant(call, meaning.tenant)
    if (found === null) continue
    const { collection } = meaning
    if (collection === undefined) return found
    if (await unlessMissing(collections('GET', collectionPath({ ...found, collection }))) !== null) return { ...found, collection }
  }
  return null
}

/**
 * Finds a subtree in an earlier state. The node decides which tenant a name refers to.
 *
 * @param meanings the first one that existed is returned
 */
export async function findPastSubtree (
  send: StreamCall, meanings: SubtreeName[], moment: Moment
): Promise<Subtree | null> {
  for (const { tenant, collection } of meanings) {
    const { tenantId } = await unlessMissing(identify(send, tenant, moment)) ?? {}
    if (tenantId === undefined) continue
    if (collection === undefined) return { tenant, tenantId }
    const query = new URLSearchParams({ limit: '1', values: 'false', ...moment })
    const keys = await unlessMissing(readJson(send, `${collectionPath({ tenant, collection })}/keys?${query}`))
    if (keys !== null) return { tenant, tenantId, collection }
  }
  return null
}

/** Returns the revision of a state, and the id that a tenant has in it. Reads only the start of a snapshot. */
export async function identify (
  send: StreamCall, tenant: string, moment?: Moment
): Promise<{ revision: number, tenantId: string }> {
  // No collection has the empty name, so the snapshot has no values.
  const body = await openSnapshot(send, { tenant, collection: '' }, moment)
  let revision = 0
  for await (const { kind, content } of readDumpLines(body, 'the response')) {
    const fields = JSON.parse(content.toString()) as { id: string, revision: number }
    if (kind === 'tenant') return { revision, tenantId: fields.id }
    revision = fields.revision
  }
  throwMissing(tenant)
}

/** Returns the current name of the tenant of an earlier subtree, or null if the tenant is deleted or hidden. */
export async function findRenamed (call: Call, { tenantId }: Subtree): Promise<string | null> {
  const found = await findTenant(call, tenantId).catch((error: unknown) => {
    // A caller with limited permissions also gets this response for a deleted tenant.
    if (error instanceof RejectedError && [401, 403].includes(error.problem.status!)) return null
    throw error
  })
  return found?.tenant ?? null
}

/** Finds a current tenant by its name or id. */
export async function findTenant (call: Call, name: string): Promise<Subtree | null> {
  const answer = await unlessMissing(call('GET', tenantPath(name)))
  if (answer === null) return null
  const tenant = answer.body as Tenant
  return { tenant: tenant.name, tenantId: tenant.id }
}

/** Returns null if the tenant or the collection does not exist. */
export async function unlessMissing<Answer> (answer: Promise<Answer>): Promise<Answer | null> {
  return answer.catch((error: unknown) => {
    if (error instanceof RejectedError && ['TENANT_NOT_FOUND', 'COLLECTION_NOT_FOUND'].includes(error.code ?? '')) return null
    throw error
  })
}

/**
 * Requests a snapshot that contains a subtree. A node of an earlier release sends the whole tenant of a collection.
 *
 * @param query more parameters of the request
 */
export async function openSnapshot (
  send: StreamCall, { tenant, collection }: SubtreeName, query: Record<string, string> = {}
): Promise<Readable> {
  const path = `/snapshot?${new URLSearchParams({ tenant, ...query })}`
  if (collection === undefined) return (await send('GET', path)).body
  const { body } = await send('GET', `${path}&${new URLSearchParams({ collection })}`).catch((error: unknown) => {
    if (!lacksParameter(error, 'collection')) throw error
    return send('GET', path)
  })
  return body
}

/**
 * Reads the data of a subtree, at one revision.
 *
 * @param query can select an earlier state
 */
export async function * readSubtree (
  send: StreamCall, subtree: SubtreeName, query: Record<string, string> = {}
): AsyncGenerator<Item> {
  const { collection } = subtree
  const body = await openSnapshot(send, subtree, query)
  try {
    // An earlier state can contain an earlier name of the tenant.
    let top: string | undefined
    for await (const item of readDump(body, 'the response')) {
      top ??= item.tenant
      if (collection === undefined || (item.tenant === top && item.collection === collection)) yield item
    }
  } finally {
    body.destroy()
  }
}

/** Selects an earlier state in the query or the body of a request: a revision, or a time (ISO 8601). */
export type Moment = { revision: string } | { at: string }

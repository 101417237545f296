import type { FastifyReply, FastifyRequest } from 'fastify'
import { Problem, type ProblemCode } from '../../../model/problem.ts'
import { valueOfText } from '../../../model/json/text-value.ts'
import type { Operation } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import { isLive, valueData, valueExpiry, valueRevision } from '../../../storage/rows/value.ts'
import { retryConflicts } from '../../../model/retry-conflicts.ts'
import { readFlags, tagsOfFlags } from './flags.ts'
import { placeOf } from './paths.ts'
import { queryOf } from './query.ts'
import type { Reader } from './reader.ts'
import { findTenant, tenantNameOf } from './tenant.ts'
import { dataOf } from './values.ts'

/** Errors name these parts of the request. */
const fields = { collection: 'path', key: 'path', tags: 'flags' }

/** Another write came between the read and the write of a request. */
const races: ProblemCode[] = ['COLLECTION_EXISTS', 'COLLECTION_NOT_FOUND', 'KEY_NOT_FOUND', 'TENANT_NOT_FOUND', 'PRECONDITION_FAILED']

const attemptsMax = 20

/** Writes a key, and creates its collection if necessary. Returns false if `cas` does not match. */
export async function putKey (reader: Reader, request: FastifyRequest, reply: FastifyReply): Promise<boolean> {
  const { config, database, raft } = request.server
  const tenant = tenantNameOf(request, 'write')
  const { path, cas, flags } = queryOf(request)
  const place = { tenant, ...placeOf(path) }
  const bytes = request.body as Buffer | undefined ?? Buffer.alloc(0)
  const bytesMax = config.bodyBytesMax - '{"data":}'.length
  const data = await dataOf(bytes, { depthMax: config.jsonDepthMax, bytesMax })

  const put = (value: Buffer): Promise<boolean> => retryRaces(async (isRetry) => {
    if (cas !== null || isRetry || database.catalog.tenant(tenant) === null) await raft.readBarrier()
    if (cas === null && await isRepeated(request, { ...place, data: value, flags })) return true
    // In a write, the revision 0 ignores inherited values.
    if (cas !== null && cas !== await revisionOf(reader, request, tenant, path)) return false
    const compare = cas === null ? [] : [{ ...place, revision: cas }]
    const then: Operation[] = [{ type: 'put', ...place, data: value, ...tagsOfFlags(flags) }]
    const { collection } = place
    if (!findTenant(database.catalog, tenant).collections.has(collection)) then.unshift({ type: 'collection-create', tenant, collection })
    await request.server.write(request, reply, { compare, then, fields }, () => {})
    return true
  })

  try {
    return await put(data)
  } catch (error) {
    // The bytes `1.0` are also the form of the string "1.0".
    if (!data.equals(bytes) || !wantsString(error)) throw error
    return put(await valueOfText(bytes, bytesMax))
  }
}

/** Deletes a key, or the tenant's own keys below a prefix, atomically. Returns false if `cas` does not match. */
export async function deleteKeys (reader: Reader, request: FastifyRequest, reply: FastifyReply): Promise<boolean> {
  const { config, database, raft, access } = request.server
  const tenant = tenantNameOf(request, 'write')
  const { path, cas, recurse } = queryOf(request)
  if (!recurse) placeOf(path)
  if (cas !== null) access.of(request).assert('read', tenant)
  return retryRaces(async () => {
    await raft.readBarrier()
    const { items } = await reader.read(tenant, { path, isPrefix: recurse, namesOnly: true }, request.owner)
    const [first] = items
    if (first === undefined) return true
    if (cas !== null && cas !== first.revision) return false
    const { id } = findTenant(database.catalog, tenant)
    const own = items.filter(({ collection }) => collection.tenant === id)
    if (own.length === 0) {
      access.of(request).assert('read', tenant)
      throw new Problem('CONSUL_KEY_INHERITED', { path: first.path, from: database.catalog.tenantById(first.collection.tenant)!.name })
    }
    if (own.length > config.batchChangesMax) {
      const reason = `selects more than ${config.batchChangesMax} keys to delete. Use longer prefixes, or raise CHANGEWELL_BATCH_CHANGES_MAX`
      throw new Problem('INVALID_FIELD', { field: 'path', reason })
    }
    const places = own.map(({ collection, key }) => ({ tenant, collection: collection.name, key }))
    const compare = cas === null ? [] : [{ ...places[0]!, revision: cas }]
    await request.server.write(request, reply, { compare, then: places.map((place) => ({ type: 'delete', ...place })), fields }, () => {})
    return true
  })
}

interface Put {
  tenant: string
  collection: string
  key: string
  data: Buffer
  flags: bigint
}

/**
 * Returns true if a put would change nothing. Consul skips such a write, so that a tool that writes all its keys
 * periodically wakes no reader.
 */
async function isRepeated (request: FastifyRequest, put: Put): Promise<boolean> {
  const { database, raft, access } = request.server
  // A skipped write would confirm a guessed value to a caller who may not read it.
  const isPermitted = (): boolean => access.of(request).can('read', put.tenant) && access.of(request).can('write', put.tenant)
  // The first comparison spares other writes the barrier.
  if (!isPermitted() || !await isStored(database, put)) return false
  await raft.readBarrier()
  return await isStored(database, put) && isPermitted()
}

/** Returns true if the tenant has the value itself, with these flags and without an expiry. */
async function isStored (database: Database, { tenant, collection, key, data, flags }: Put): Promise<boolean> {
  const found = database.catalog.tenantByName(tenant)?.collections.get(collection)
  if (found === undefined) return false
  const ids = { tenant: found.tenant, collection: found.id }
  const row = await database.cache.load({ ...ids, key })
  if (row === null || !isLive(row) || valueExpiry(row) !== undefined || !valueData(row).equals(data)) return false
  return flags === await readFlags(database.store, ids, key, valueRevision(row))
}

/** Returns 0 if the key has no value. */
async function revisionOf (reader: Reader, request: FastifyRequest, tenant: string, path: string): Promise<number> {
  request.server.access.of(request).assert('read', tenant)
  return (await reader.read(tenant, { path, isPrefix: false }, request.owner)).items[0]?.revision ?? 0
}

function retryRaces (write: (isRetry: boolean) => Promise<boolean>): Promise<boolean> {
  const isRace = (error: unknown): boolean => error instanceof Problem && races.includes(error.code)
  return retryConflicts(attemptsMax, isRace, write).catch((error: unknown) => {
    if (!isRace(error)) throw error
    throw new Problem('NOT_READY', { reason: `other clients changed these keys during ${attemptsMax} attempts` })
  })
}

function wantsString (error: unknown): boolean {
  if (!(error instanceof Problem) || error.code !== 'SCHEMA_VIOLATED') return false
  const { violations } = (error as Problem<'SCHEMA_VIOLATED'>).params
  return violations.some(({ pointer, rule, message }) => pointer === '' && rule === 'type' && message.includes('string'))
}

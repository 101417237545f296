import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import { readEffectiveValue, readNewestEffectiveValue } from '../../../storage/read/inheritance.ts'
import { readPastValue } from '../../../storage/read/past-values.ts'
import { readValue } from '../../../storage/read/values.ts'
import { rejectConditions } from '../../http/checks.ts'
import { confirmInherit } from '../inherit.ts'
import { assertReadable, pastRevisionOf } from '../past-revision.ts'
import { findPast, findPastSources, readSources } from './find.ts'
import type { readQuery } from './key-route.ts'
import type { ShownValue } from './render.ts'

interface Reply {
  header: (name: 'changewell-revision' | 'changewell-inherit', value: number | string) => unknown
}

type KeyNames = Record<'tenant' | 'collection' | 'key', string>

interface FoundValue {
  /** The name before the read, because the tenant can get a hidden name during the read. */
  tenant: string
  value: ShownValue | null
}

/**
 * Reads the key in the path of a request, with the options of `readQuery`.
 *
 * @throws Problem KEY_NOT_FOUND, and as `findSources`
 */
export async function readKey (app: FastifyInstance, request: FastifyRequest, reply: Reply): Promise<ShownValue> {
  const { database, raft } = app
  const query = request.query as Static<typeof readQuery>
  const { tenant: reference, collection, key } = request.params as KeyNames
  rejectConditions(request, ['if-match'])
  if (query.consistency === 'linearizable') await raft.pacedReadBarrier()
  const revision = await pastRevisionOf(database, query, reference)
  const inherits = confirmInherit(query, reply)
  reply.header('changewell-revision', revision ?? database.revision)
  const { tenant, value } = revision === null
    ? await readCurrent(app, request, inherits)
    : await app.responses.inTurn(request, () => readPast(app, request, inherits, revision))
  if (value === null) throw new Problem('KEY_NOT_FOUND', { tenant, collection, key })
  return value
}

function readCurrent (app: FastifyInstance, request: FastifyRequest, inherits: boolean): Promise<FoundValue> {
  const { database } = app
  const { key } = request.params as KeyNames
  return readSources(app, request, inherits, async ({ tenant, sources }) => ({
    tenant: tenant.name,
    value: inherits
      ? await readNewestEffectiveValue(database, sources, key)
      : await readValue(database.cache, tenant.id, sources[0]!.collection.id, key),
  }))
}

async function readPast (
  app: FastifyInstance, request: FastifyRequest, inherits: boolean, revision: number
): Promise<FoundValue> {
  const { database } = app
  const { key } = request.params as KeyNames
  if (inherits) {
    const { tenant: { id, name }, sources } = await findPastSources(app, request, revision)
    const value = await readEffectiveValue(database, sources, key, revision)
    assertReadable(database, revision, id, sources)
    return { tenant: name, value }
  }
  const { tenant: { id, name }, collection } = await findPast(app, request, revision)
  const value = await readPastValue(database.store, { tenant: id, collection: collection.id }, key, revision)
  assertReadable(database, revision, id)
  return { tenant: name, value }
}

import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import { readEffectiveValue } from '../../../storage/read/inheritance.ts'
import { readPastValue } from '../../../storage/read/past-values.ts'
import { readValue } from '../../../storage/read/values.ts'
import { rejectConditions } from '../../http/checks.ts'
import { confirmInherit } from '../inherit.ts'
import { assertReadable, pastRevisionOf } from '../past-revision.ts'
import { find, findPast, findPastSources, findSources } from './find.ts'
import type { readQuery } from './key-route.ts'
import type { ShownValue } from './render.ts'

interface Reply {
  header: (name: 'changewell-revision' | 'changewell-inherit', value: number | string) => unknown
}

/**
 * Reads the key in the path of a request, with the options of `readQuery`.
 *
 * @throws Problem KEY_NOT_FOUND, and as `find`
 */
export async function readKey (app: FastifyInstance, request: FastifyRequest, reply: Reply): Promise<ShownValue> {
  const { database, raft } = app
  const query = request.query as Static<typeof readQuery>
  const { tenant: reference, key } = request.params as { tenant: string, key: string }
  rejectConditions(request, ['if-match'])
  if (query.consistency === 'linearizable') await raft.pacedReadBarrier()
  const revision = await pastRevisionOf(database, query, reference)
  if (confirmInherit(query, reply)) return await readEffectiveKey(app, request, reply, revision)
  const { tenant, collection } = revision === null ? find(app, request) : await findPast(app, request, revision)
  // The tenant can get a hidden name during the read.
  const { name } = tenant
  reply.header('changewell-revision', revision ?? database.revision)
  const found = revision === null
    ? await readValue(database.cache, tenant.id, collection.id, key)
    : await readPastValue(database.store, { tenant: tenant.id, collection: collection.id }, key, revision)
  if (revision !== null) assertReadable(database, revision, tenant.id)
  if (found === null) throw new Problem('KEY_NOT_FOUND', { tenant: name, collection: collection.name, key })
  return found
}

async function readEffectiveKey (
  app: FastifyInstance, request: FastifyRequest, reply: Reply, past: number | null
): Promise<ShownValue> {
  const { database } = app
  const { collection, key } = request.params as { collection: string, key: string }
  const { tenant, sources } = past === null
    ? findSources(app, request, true)
    : await findPastSources(app, request, past)
  const { name } = tenant
  const revision = past ?? database.revision
  reply.header('changewell-revision', revision)
  const found = await readEffectiveValue(database, sources, key, revision)
  if (past !== null) assertReadable(database, past, tenant.id, sources)
  if (found === null) throw new Problem('KEY_NOT_FOUND', { tenant: name, collection, key })
  return found
}

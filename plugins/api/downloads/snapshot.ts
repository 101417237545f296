import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { createDump, type DumpOptions } from '../../../storage/snapshots/dump.ts'
import { clusterIdHeader } from '../../storage/cluster-id.ts'
import { clusterId, consistency, etag, problems, rightsHeader, withHeaders } from '../../http/route-schemas.ts'
import { confirmInherit, inheritHeader, inheritQuery } from '../inherit.ts'
import { assertReadable, pastQuery, pastRevisionOf } from '../past-revision.ts'
import type { Downloads } from './downloads.ts'

const query = Type.Object({
  tenant: Type.Optional(Type.String({ description: 'Returns only this tenant and its child tenants.', examples: ['acme'] })),
  collection: Type.Optional(Type.String({ description: 'Returns only the collection with this name, if it exists, and no child tenants. Requires `tenant`.', examples: ['settings'] })),
  inherit: Type.Optional({ ...inheritQuery.inherit, description: 'Returns the effective values of each tenant, which include inherited ones. Requires `tenant`.' }),
  ...pastQuery,
  comparedTo: Type.Optional({
    ...pastQuery.revision,
    description: 'Another revision, for a comparison of two snapshots. A collection with `changedOnly` then contains only the keys that were written between the two revisions. Requires `tenant`.',
  }),
  consistency,
}, { additionalProperties: false })

const exampleLines = `\
{"dump":{"version":1,"clusterId":"6aa1e34af74864e9","revision":4,"timestamp":"2026-11-23T21:45:11.366Z"}}
{"tenant":{"id":"1","name":"acme","revision":1}}
{"collection":{"id":"2","name":"settings","tenant":"acme","revision":2}}
{"entry":{"tenant":"acme","collection":"settings","key":"checkout","revision":4,"timestamp":"2026-11-23T21:45:11.248Z","data":{"retries":3}}}
{"end":{"lines":4,"crc32c":"f6b1f46b"}}
`

/** Route for clients that build a local copy. */
export function snapshotRoute (instance: FastifyInstance, downloads: Downloads): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  app.get('/snapshot', {
    config: { longLived: true, role: 'read', tenant: 'visible' },
    schema: {
      operationId: 'getSnapshot',
      summary: 'Download a snapshot',
      description: 'Returns all data at one revision, to build a local copy. Continue the copy with `GET /changes` from that revision. ' +
        'Each line is a JSON object with one member: `dump` (header with the revision), `tenant`, `collection`, `entry`, and finally `end` ' +
        'with the number of lines and their CRC32C. A snapshot without `end` is incomplete. Returns 404 if `tenant` does not exist.',
      tags: ['changes'],
      produces: ['application/x-ndjson'],
      querystring: query,
      response: { 200: withHeaders(Type.String({ description: 'Snapshot as JSON lines.', examples: [exampleLines] }), { ...etag, ...clusterId, ...rightsHeader, ...inheritHeader }), ...problems },
    },
  }, async (request, reply) => {
    const access = app.access.of(request)
    const { tenant, collection, comparedTo: other, consistency } = request.query
    if (tenant !== undefined) access.assert('read', tenant)
    const inherits = confirmInherit(request.query, reply)
    if (inherits && tenant === undefined) throw new Problem('INVALID_FIELD', { field: 'inherit', reason: 'requires tenant' })
    for (const field of ['collection', 'comparedTo'] as const) {
      if (field in request.query && tenant === undefined) throw new Problem('INVALID_FIELD', { field, reason: 'requires tenant' })
    }
    const rightsHash = access.readRightsHash
    // A snapshot of all tenants must match the feed of all tenants, which ignores current names.
    const isVisible: DumpOptions['isVisible'] = access.seesAll
      ? null
      : ({ name, path }) => access.seesTenant({ name, path: tenant === undefined ? [] : path })
    const { revision, stream } = await downloads.open(request, consistency, async (view) => {
      const { database } = app
      const [past, comparedTo] = await Promise.all([
        pastRevisionOf(database, request.query, tenant),
        other === undefined ? null : pastRevisionOf(database, { revision: other }, tenant),
      ]).catch(async (error: unknown) => {
        await view.release()
        throw error
      })
      const options = { tenant, collection, isVisible, revision: past, comparedTo, inherits, database }
      const dump = await createDump(view, options)
      try {
        // The name can refer to an earlier tenant, which has its own history limits.
        for (const read of [past, comparedTo]) {
          if (read !== null) assertReadable(database, read, dump.tenant, dump.sources)
        }
      } catch (error) {
        await dump.discard()
        throw error
      }
      return dump
    })
    reply.header('content-type', 'application/x-ndjson; charset=utf-8')
    reply.headers(clusterIdHeader(app.database))
    reply.header('etag', `"${revision}"`).header('changewell-rights', rightsHash)
    return reply.send(stream as unknown as string)
  })
}

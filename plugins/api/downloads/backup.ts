import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { createBackup } from '../../../storage/backup/create.ts'
import { Problem } from '../../../model/problem.ts'
import { consistency, problems } from '../../http/route-schemas.ts'
import type { Downloads } from './downloads.ts'

const query = Type.Object({
  since: Type.Optional(Type.Integer({
    minimum: 0,
    description: 'Returns only the changes after this revision, to continue an existing backup. Requires `cluster`.',
    examples: [1041],
  })),
  cluster: Type.Optional(Type.String({ description: 'Cluster id of the existing backup.', examples: ['6aa1e34af74864e9'] })),
  tenant: Type.Optional(Type.String({ description: 'Returns only this tenant and its child tenants.', examples: ['acme'] })),
  consistency,
}, { additionalProperties: false })

export interface BackupRouteOptions {
  /** The version of this program. */
  version: string
}

/** Route for `changewell backup`. */
export function backupRoute (instance: FastifyInstance, downloads: Downloads, { version }: BackupRouteOptions): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()

  app.get('/backup', {
    config: { longLived: true, role: 'admin' },
    schema: {
      operationId: 'getBackup',
      summary: 'Download a backup',
      description: 'Returns all data with its history, idempotency keys, settings, access records and audit log, for `changewell restore`. The response is a gzip file ' +
        'with JSON lines. A backup is complete only if its last line has the field `end`. `changewell backup` downloads and verifies a backup.',
      tags: ['cluster'],
      produces: ['application/gzip'],
      querystring: query,
      response: { 200: Type.String({ description: 'Backup as gzip file.', format: 'binary', examples: ['(gzip file)'] }), ...problems },
    },
  }, async (request, reply) => {
    const { since, cluster, tenant, consistency } = request.query
    app.access.of(request).assert('read', tenant)
    if (since !== undefined && (cluster === undefined || tenant !== undefined)) {
      throw new Problem('INVALID_FIELD', { field: 'since', reason: 'requires cluster, and cannot be combined with tenant' })
    }
    const continued = since === undefined ? null : { revision: since, clusterId: cluster! }
    const options = { release: version, tenant, continued, isSecured: app.access.isOn, database: app.database }
    const { revision, stream } = await downloads.open(request, consistency, (view) => createBackup(view, options))
    reply.header('content-type', 'application/gzip').header('changewell-revision', revision)
    return reply.send(stream as unknown as string)
  })
}

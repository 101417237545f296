import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { auditActions, auditRecordsMax } from '../../../model/access.ts'
import { numberText } from '../../../lib/amounts.ts'
import { Type } from '../../../lib/schema-type.ts'
import { readAudit } from '../../../storage/read/access.ts'
import { BoundedPage } from '../../http/bounded-page.ts'
import { consistency, problems } from '../../http/route-schemas.ts'

const example = {
  id: 7,
  timestamp: '2026-11-23T21:45:10.057Z',
  revision: 1042,
  identity: 'corp:ann',
  action: 'token-revoke',
  target: 'deploy',
  details: {},
}

const record = Type.Object({
  id: Type.Integer({ description: 'Counts the records from 1.' }),
  timestamp: Type.String({ format: 'date-time', description: 'Time of the change, by the leader\'s clock.' }),
  revision: Type.Integer({ description: 'Revision of the data at that time.' }),
  identity: Type.Union([Type.String(), Type.Null()], { description: 'The caller. Null for an anonymous caller, and for the cluster itself.' }),
  action: Type.String({ description: `Kind of change: ${auditActions.map((action) => `\`${action}\``).join(', ')}. Later releases can add kinds.` }),
  target: Type.String({ description: 'Name of the token, issuer, setting or hook, subject of the rule, or id of the member or proposal.' }),
  details: Type.Record(Type.String(), Type.Any(), { description: 'The new state, without secrets. Large values are shortened.' }),
}, { examples: [example] })

export const auditPage = Type.Object({
  records: Type.Array(record),
  next: Type.Union([Type.Integer(), Type.Null()], { description: 'Pass it as `before` to get the next page. Null on the last page.' }),
}, { examples: [{ records: [example], next: 7 }] })

/** Route for the audit log. */
export function auditRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()

  app.get('/audit', {
    config: { role: 'audit' },
    schema: {
      operationId: 'listAuditRecords',
      summary: 'Read the audit log',
      description: 'Returns the changes of tokens, rules, issuers, settings, hooks and members, newest first. The cluster keeps ' +
        `${numberText(auditRecordsMax)} records. A full log drops the oldest records of the caller with the most, if ` +
        'that caller has more than a tenth. The log starts with cluster version 2.',
      tags: ['access'],
      querystring: Type.Object({
        before: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Returns only the records before this id.', examples: [1000] })),
        limit: Type.Integer({ minimum: 1, maximum: 1000, default: 100, description: 'Maximum number of records.' }),
        consistency,
      }, { additionalProperties: false }),
      response: { 200: auditPage, ...problems },
    },
  }, async (request) => {
    const { before, limit } = request.query
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    app.access.recheck(request)
    const page = new BoundedPage<Static<typeof record>>(limit, app.config)
    for await (const found of readAudit(app.database.store, before)) {
      if (page.isFull) return { records: page.items, next: page.items.at(-1)!.id }
      page.add({ ...found, timestamp: new Date(found.timestamp).toISOString() })
    }
    return { records: page.items, next: null }
  })
}

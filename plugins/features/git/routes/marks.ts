import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../lib/schema-type.ts'
import { assertClusterVersion } from '../../../../model/cluster-version.ts'
import { joinParts, markLimits, type MarkChange } from '../../../../model/mark.ts'
import { validateReference, validateTenantName } from '../../../../model/names.ts'
import { readMark } from '../../../../storage/read/marks.ts'
import { kind, replacement } from '../../../api/import-mark.ts'
import { checkFault } from '../../../http/checks.ts'
import { problems, tenantParams } from '../../../http/route-schemas.ts'

const version = Type.Integer({ minimum: 0, description: 'Counts the replacements of the mark.' })
const params = Type.Object({ ...tenantParams('no-such-tenant').properties, kind })
const querystring = Type.Object({}, { additionalProperties: false })
const requirements = 'Requires cluster version 4. Returns 404 for an unknown id, and for a name that no tenant can have.'

async function marks (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, raft } = app

  app.get('/tenants/:tenant/marks/:kind', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'getMark',
      summary: 'Read a mark',
      description: `A mark remembers the folder that \`changewell apply\` has applied last. The tenant need not exist. ${requirements}`,
      tags: ['changes'],
      params,
      querystring,
      response: {
        200: Type.Object({
          version,
          content: Type.Union([Type.String(), Type.Null()], {
            description: 'Null if there is no mark. Empty if the tenant of the mark was deleted or renamed, and the name is still free.',
          }),
          revision: Type.Integer({ minimum: 0, description: 'The current revision.' }),
        }, { examples: [{ version: 0, content: null, revision: 1042 }] }),
        ...problems,
      },
    },
  }, async (request) => {
    await raft.readBarrier()
    const name = { tenant: nameOf(request.params.tenant), kind: request.params.kind }
    app.access.of(request).assert('read', name.tenant)
    return { revision: database.revision, ...await readMark(database, name) }
  })

  app.put('/tenants/:tenant/marks/:kind', {
    config: { role: 'write', tenant: 'path' },
    bodyLimit: markLimits.contentBytes + 1024,
    schema: {
      operationId: 'replaceMark',
      summary: 'Replace a mark',
      description: `Changes no data. ${requirements}`,
      tags: ['changes'],
      params,
      querystring,
      body: Type.Object(replacement, { additionalProperties: false, examples: [{ ifVersion: 0, parts: [] }] }),
      response: { 200: Type.Object({ version }, { examples: [{ version: 1 }] }), ...problems },
    },
  }, async (request, reply) => {
    const { params: { tenant, kind }, body } = request
    await raft.readBarrier()
    const mark = joinParts({ tenant: nameOf(tenant), kind, ...body })
    await app.write(request, reply, { then: [], mark }, () => null)
    return { version: body.ifVersion + 1 }
  })

  app.delete('/tenants/:tenant/marks/:kind', {
    config: { role: 'write', tenant: 'path' },
    schema: {
      operationId: 'deleteMark',
      summary: 'Delete a mark',
      description: 'Also deletes the mark of an earlier tenant with this name. Succeeds if there is no mark. Requires cluster version 5.',
      tags: ['changes'],
      params,
      querystring,
      response: { 200: Type.Object({ version }, { examples: [{ version: 0 }] }), ...problems },
    },
  }, async (request, reply) => {
    const { tenant, kind } = request.params
    await raft.readBarrier()
    assertClusterVersion(database, 5)
    const mark: MarkChange = { tenant: nameOf(tenant), kind, ifVersion: 0, content: '', deletes: true }
    await app.write(request, reply, { then: [], mark }, () => null)
    return { version: 0 }
  })

  /** @throws Problem INVALID_FIELD, CLUSTER_VERSION_TOO_LOW, TENANT_NOT_FOUND */
  function nameOf (reference: string): string {
    checkFault(validateReference(reference), 'tenant')
    assertClusterVersion(database, 4)
    return validateTenantName(reference) === null ? reference : database.catalog.existingTenant(reference).name
  }
}

export default fp(marks, { name: 'api/marks', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'writes'] })

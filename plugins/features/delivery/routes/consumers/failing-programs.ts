import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../../lib/schema-type.ts'
import { failingProgramsMax } from '../../../../../model/failing-program.ts'
import { problems, tenantParams } from '../../../../http/route-schemas.ts'

const query = Type.Object({
  descendants: Type.Optional(Type.Boolean({ description: 'Also lists the programs of child tenants.', examples: [true] })),
}, { additionalProperties: false })

const list = Type.Object({
  programs: Type.Array(Type.Object({
    tenant: Type.String({ description: 'Name of the tenant.' }),
    tenantId: Type.String({ description: 'Id of the tenant.' }),
    name: Type.String({ description: 'Name of the program. A reader has chosen it.' }),
    instances: Type.Integer({ description: 'Number of instances with a problem.' }),
    example: Type.String({ description: 'One of these instances and its problem. It contains the text of a reader.' }),
    revision: Type.Optional(Type.Integer({ description: 'A revision of the last write that reached the program before the problem. Absent if no write of the last 30 minutes did.' })),
  }), { description: `At most ${failingProgramsMax} programs. Each tenant gets an equal share.` }),
  programCount: Type.Integer({ description: 'Number of all failing programs.' }),
  gaps: Type.Array(Type.String(), { description: 'One sentence for each reason why programs can be missing.' }),
}, {
  examples: [{
    programs: [{ tenant: 'acme', tenantId: '1', name: 'checkout', instances: 4, example: 'web-1: ends again after each restart', revision: 1042 }],
    programCount: 1,
    gaps: [],
  }],
})

export function failingProgramsRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()

  app.get('/tenants/:tenant/failing-programs', {
    config: { role: 'read', tenant: 'path' },
    logLevel: 'warn',
    schema: {
      operationId: 'listFailingPrograms',
      summary: 'List failing programs',
      description: 'Asks all nodes for the programs whose instances reject their values, have failed, stay unready, or have crashed after a write. Problems with the trial of a rollout do not count.',
      tags: ['changes'],
      params: tenantParams(),
      querystring: query,
      response: { 200: list, ...problems },
    },
  }, async (request) => {
    const { id } = app.database.catalog.existingTenant(request.params.tenant)
    const includes = (tenant: number): boolean => request.query.descendants === true || tenant === id
    const found = await app.consumers.failing(request.owner, { tenant: id, includes })
    // A tenant may have been renamed during the wait for the other nodes.
    app.access.recheck(request)
    const access = app.access.of(request)
    access.assert('read', String(id))
    return { ...found, programs: found.programs.filter(({ tenant }) => access.can('read', tenant)) }
  })
}

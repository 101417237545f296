import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import { problems } from '../http/route-schemas.ts'
import { laterRights, renderRights } from './access/rights.ts'

const tenants = (role: string) => Type.Array(Type.String(), {
  description: `Names or patterns of the tenants on which the caller has the \`${role}\` role. It includes their child tenants. \`*\` means all tenants.`,
})

const caller = Type.Object({
  identity: Type.Union([Type.String(), Type.Null()], { description: 'Name of the caller. Null for an anonymous caller.' }),
  read: tenants('read'),
  write: tenants('write'),
  admin: Type.Boolean({ description: 'True if the caller has the `admin` role.' }),
  metrics: Type.Boolean({ description: 'True if the caller has the `metrics` role.' }),
  ...laterRights,
  permissive: Type.Optional(Type.Boolean({ description: 'True if the caller has all permissions because roles are not enforced yet.' })),
}, { examples: [{ identity: 'ann', read: ['acme'], write: ['acme/deployments'], admin: false, metrics: true }] })

export const everyone = Type.Object({
  identities: Type.Array(caller, { description: 'Anonymous callers, followed by all callers in the files of this node or with a `user:NAME` rule.' }),
}, { examples: [{ identities: [{ identity: null, read: [], write: [], admin: false, metrics: true }] }] })

/** Routes for permissions. */
async function whoami (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()

  app.get('/whoami', {
    config: { role: 'any' },
    schema: {
      operationId: 'getCaller',
      summary: 'Get your permissions',
      description: 'Returns the identity of the caller and its permissions. If authentication is off, every caller is anonymous and has all permissions.',
      tags: ['cluster'],
      response: { 200: caller, ...problems },
    },
  }, async (request) => {
    const { identity, grant } = app.access.of(request)
    return { identity, ...renderRights(grant), ...app.access.mode === 'permissive' && { permissive: true } }
  })

  app.get('/access', {
    config: { role: 'audit' },
    schema: {
      operationId: 'listPermissions',
      summary: 'List the permissions of all callers',
      description: 'Returns the permissions that the files of this node and the rules give to each identity in the files. A caller with a client certificate ' +
        'is listed only if the policy or a rule contains its name. `GET /tokens` and `GET /rules` list the rights of tokens and of the callers of issuers.',
      tags: ['cluster'],
      response: { 200: everyone, ...problems },
    },
  }, async () => ({
    identities: app.access.list().map(({ identity, ...grant }) => ({ identity, ...renderRights(grant) })),
  }))
}

export default fp(whoami, { name: 'api/whoami', fastify: '5.x', encapsulate: true, dependencies: ['auth'] })

import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { accessModes, type AccessMode } from '../../../model/access.ts'
import type { MissingRole } from '../../auth/callers/missing-roles.ts'
import { problems } from '../../http/route-schemas.ts'

/** Time after which a node counts as not responding. */
const timeoutMs = 3000

const optionalText = (description: string) => (
  Type.Union([Type.String(), Type.Null()], { description }))

const missingRole = Type.Object({
  identity: optionalText('Null for a caller without valid credentials.'),
  address: Type.String({ description: 'IP address of the caller.' }),
  role: Type.String({ description: 'The missing role. `any` if each role is enough.' }),
  tenant: optionalText('`*` means all tenants. Null if the request needs no particular tenant.'),
  lastSeenAt: Type.String({ format: 'date-time', description: 'Time of the last such request.' }),
})

export const authState = Type.Object({
  mode: Type.Unsafe<AccessMode>(Type.Union(accessModes.map((mode) => Type.Literal(mode)), {
    description: 'Every caller has all permissions, unless the mode is `enforced`.',
  })),
  acceptsCertificates: Type.Boolean({ description: 'True if this node has a CA for clients.' }),
  missingRoles: Type.Array(missingRole, {
    description: 'In permissive mode: the roles that callers have needed, and still lack.',
  }),
  truncated: Type.Boolean({ description: 'True if a node has dropped older entries.' }),
  missingNodes: Type.Array(Type.String(), { description: 'Ids of nodes that did not respond.' }),
}, {
  examples: [{
    mode: 'permissive',
    acceptsCertificates: true,
    missingRoles: [{
      identity: 'app',
      address: '10.0.0.7',
      role: 'write',
      tenant: 'shop',
      lastSeenAt: '2026-11-23T21:45:10.057Z',
    }],
    truncated: false,
    missingNodes: [],
  }],
})

interface NodeAnswer {
  roles: MissingRole[]
  isTruncated: boolean
}

/** Routes for the way from permissive mode to enforced roles. */
export function modeRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, config, database, raft } = app
  const tags = ['access']

  raft.leaderQueries.handleOnNode('missing-roles', (): NodeAnswer => {
    // An idle stream sends no request, but needs its role too.
    access.recheckReaders()
    return { roles: access.missingRoles.list(), isTruncated: access.missingRoles.isTruncated }
  })

  app.get('/auth', {
    config: { role: 'audit' },
    schema: {
      operationId: 'getAuthentication',
      summary: 'List missing roles',
      description: 'Returns the mode of access control. In permissive mode, it also lists the ' +
        'roles without which requests would fail. Each node remembers the newest 20 roles of 500 ' +
        'callers, until it restarts.',
      tags,
      response: { 200: authState, ...problems },
    },
  }, async (request) => {
    await raft.readBarrier()
    access.assertOwnRole(request)
    const mode = database.access.mode === 'off' ? access.mode : database.access.mode
    const asked = mode === 'permissive' ? raft.members.map(({ id }) => id) : []
    const answers = await Promise.all(asked.map(ask))
    return {
      mode,
      acceptsCertificates: config.clientCa !== '',
      missingRoles: merged(answers.flatMap((answer) => answer?.roles ?? [])),
      truncated: answers.some((answer) => answer?.isTruncated),
      missingNodes: asked.filter((_, at) => answers[at] === null),
    }
  })

  app.post('/auth/enforce', {
    config: { role: 'admin' },
    schema: {
      operationId: 'enforceRoles',
      summary: 'End permissive mode',
      description: 'Limits each caller to its roles, permanently. A stream continues if its ' +
        'caller can still read all of it. Also succeeds if roles are already enforced. Returns ' +
        '409 if authentication is off.',
      tags,
      body: Type.Object({}, { additionalProperties: false, examples: [{}] }),
      response: { 204: Type.Null({ description: 'Roles are enforced.' }), ...problems },
    },
  }, async (request, reply) => {
    await app.changeAccess(request, () => ({ action: 'auth-enforce' }))
    return reply.code(204).send(null)
  })

  async function ask (node: string): Promise<NodeAnswer | null> {
    const answer = raft.leaderQueries.askNode(node, 'missing-roles', timeoutMs)
    return await answer.catch(() => null) as NodeAnswer | null
  }
}

/** Keeps the newest of equal entries, and sorts them by caller. */
function merged (all: MissingRole[]): MissingRole[] {
  const newest = new Map<string, MissingRole>()
  for (const each of all) {
    const key = JSON.stringify([each.identity ?? [each.address], each.role, each.tenant])
    if (each.lastSeenAt > (newest.get(key)?.lastSeenAt ?? '')) newest.set(key, each)
  }
  return [...newest.keys()].sort().map((key) => newest.get(key)!)
}

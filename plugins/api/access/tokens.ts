import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { allRights, firstToken, firstTokenName, tokenIdentity, withTokenId, type TokenRecord } from '../../../model/access.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import { Delegation } from '../../auth/callers/delegation.ts'
import { newSecret } from '../../auth/credentials/secret.ts'
import { BoundedPage } from '../../http/bounded-page.ts'
import { rejectConditions } from '../../http/checks.ts'
import { consistency, missing, problems } from '../../http/route-schemas.ts'
import { grantWarnings, warnings } from './grant-warnings.ts'
import { grantOf, newRights, renderRights, rights } from './rights.ts'

const daySeconds = 86_400

const name = (example: string) => Type.String({
  pattern: '^[A-Za-z0-9][A-Za-z0-9._@-]{0,127}$', description: 'Name of the token. Its identity is `token:NAME`.', examples: [example],
})

const time = (description: string) => Type.Union([Type.String({ format: 'date-time' }), Type.Null()], { description })

const lifetime = (description: string) => Type.Optional(
  Type.Integer({ minimum: 1, maximum: 36_500 * daySeconds, description }))

const example = {
  name: 'deploy',
  read: ['acme'],
  write: ['acme/staging'],
  admin: false,
  metrics: false,
  creator: 'token:admin',
  createdAt: '2026-11-23T21:45:10.057Z',
  expiresAt: '2027-02-21T21:45:10.057Z',
  previousExpiresAt: null,
  lastUsedAt: null,
}

const token = Type.Object({
  name: Type.String({ description: 'Name of the token.' }),
  ...rights,
  creator: Type.Union([Type.String(), Type.Null()], { description: 'Identity that created the token, or took it over by a rotation. Null for the first token.' }),
  createdAt: Type.String({ format: 'date-time', description: 'Time of the creation.' }),
  expiresAt: time('End of the token. Null if it does not expire.'),
  previousExpiresAt: time('End of the secret before the last rotation. Null if that secret has ended.'),
  lastUsedAt: time('Last use. For uses on other nodes, it can be an hour too old. Null if the token is unused.'),
}, { description: 'A token with the rights that it has now. They shrink with the rights of its creator.', examples: [example] })

const issued = Type.Object({
  ...token.properties,
  secret: Type.String({ description: 'Send it as a bearer token. The cluster stores only its hash, and cannot show it again.' }),
}, { examples: [{ ...example, secret: 'cw_EXAMPLE' }] })

export const created = Type.Object({ ...issued.properties, warnings }, { examples: [{ ...example, secret: 'cw_EXAMPLE' }] })

export const tokenPage = Type.Object({
  tokens: Type.Array(token),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Pass it as `after` to get the next page. Null on the last page.' }),
}, { examples: [{ tokens: [example], next: null }] })

export const revokedTokens = Type.Object({
  revoked: Type.Array(Type.String(), { description: 'The name of the token, and those of its descendants when the request was checked.' }),
}, { examples: [{ revoked: ['deploy'] }] })

/** Routes for tokens, and for the first token of a cluster. */
export function tokenRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, database, raft } = app
  const { permissions } = access
  const tags = ['access']
  const params = Type.Object({ name: name(missing) })

  app.post('/auth/enable', {
    config: { role: 'admin', enablesAuth: true },
    schema: {
      operationId: 'enableAuthentication',
      summary: 'Switch authentication on',
      description: `Switches authentication on for the whole cluster, permanently, and returns the token \`${firstTokenName}\` with all permissions. ` +
        'Without `permissive`, anonymous callers and client certificates lose their access at once. Returns 409 if the cluster already has tokens, rules or issuers. Returns 403 for a request from a web page.',
      tags,
      body: Type.Object({
        permissive: Type.Optional(Type.Boolean({
          description: 'If true, every caller keeps all permissions until `POST /auth/enforce`, except to change tokens, rules and issuers. Requires cluster version 6.',
        })),
      }, { additionalProperties: false, examples: [{}] }),
      response: { 201: issued, ...problems },
    },
  }, async (request, reply) => {
    // Browsers send this header with every POST request, also after DNS rebinding.
    if (request.headers.origin !== undefined) {
      throw new Problem('GRANT_REFUSED', { reason: 'a web page cannot switch authentication on; run: changewell auth enable' })
    }
    const { secret, hash } = newSecret()
    const change = await app.changeAccess(request, () => {
      if (database.access.isEnabled) throw new Problem('AUTH_ALREADY_ENABLED', { command: 'changewell tokens create' })
      const { permissive } = request.body
      if (access.isOn && permissive) {
        throw new Problem('GRANT_REFUSED', { reason: 'the files of this node already enforce roles, so add rules and tokens without permissive mode' })
      }
      if (access.isOn) delegationOf(request).assertHas(allRights)
      const first = firstToken(hash, access.of(request).identity, permissions.trust.now)
      return { action: permissive ? 'auth-enable-permissive' : 'auth-enable', token: withTokenId(first, database.clusterVersion) }
    })
    return reply.code(201).send({ ...render(change.token), secret })
  })

  app.get('/tokens', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'listTokens',
      summary: 'List tokens',
      description: 'Returns the tokens that the caller manages, ordered by name: its own token, the tokens that it has created, and the tokens ' +
        'with no more rights than the caller, on tenants to which it can write. The role `admin` manages all tokens, and the role `audit` lists them. ' +
        'An expired token stays in the list for seven days.',
      tags,
      querystring: Type.Object({
        after: Type.Optional(Type.String({ description: 'Returns only the tokens after this name.', examples: ['a'] })),
        limit: Type.Integer({ minimum: 1, maximum: 1000, default: 1000, description: 'Maximum number of tokens.' }),
        consistency,
      }, { additionalProperties: false }),
      response: { 200: tokenPage, ...problems },
    },
  }, async (request) => {
    const { after = '', limit } = request.query
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    if (access.mode !== 'enforced' && request.caller?.standing?.rights.isNone !== false) return { tokens: [], next: null }
    const slices = new Slices()
    const page = new BoundedPage<Static<typeof token>>(limit, app.config)
    let delegation = delegationOf(request)
    for (const each of database.access.tokenNames) {
      if (each <= after) continue
      if (slices.isOver) {
        await slices.next()
        delegation = delegationOf(request)
      }
      const found = database.access.tokens.get(each)
      if (found === undefined || !delegation.sees(found)) continue
      if (page.isFull) return { tokens: page.items, next: page.items.at(-1)!.name }
      page.add(render(found))
    }
    return { tokens: page.items, next: null }
  })

  app.post('/tokens', {
    config: { role: 'any' },
    schema: {
      operationId: 'createToken',
      summary: 'Create a token',
      description: 'Creates a token with at least one right. Requires `admin`, or `write`, `propose` or `approve` on a tenant. Returns 403 unless the caller has these rights. ' +
        'The caller must have them for the whole lifetime. Returns 409 if the name is in use, or if authentication is off.',
      tags,
      body: Type.Object({
        name: name('example'),
        ...newRights.properties,
        expiresSeconds: lifetime('Lifetime. By default, the token lasts as long as the caller can grant rights.'),
      }, { additionalProperties: false, examples: [{ name: 'example', read: [missing], expiresSeconds: 60 }] }),
      response: { 201: created, ...problems },
    },
  }, async (request, reply) => {
    const { name, expiresSeconds } = request.body
    const grant = grantOf(request.body)
    const { secret, hash } = newSecret()
    const change = await app.changeAccess(request, () => {
      const record = delegationOf(request).create(name, grant, expiresSeconds, hash)
      if (permissions.isInFiles(tokenIdentity(name))) throw new Problem('TOKEN_EXISTS', { name })
      return { action: 'token-create', token: withTokenId(storable(record), database.clusterVersion) }
    })
    const notes = grantWarnings(grant, database.catalog, access.of(request))
    return reply.code(201).send({ ...render(change.token), secret, ...notes })
  })

  app.post('/tokens/:name/rotate', {
    config: { role: 'any' },
    schema: {
      operationId: 'rotateToken',
      summary: 'Replace the secret of a token',
      description: 'Returns a new secret. The previous secret works until the overlap ends, and earlier ones end at once. The caller takes the ' +
        'place of the creator, unless the token rotates itself. Returns 403 if the caller could not create the token, or if tokens that it has created would work again. ' +
        'Returns 404 if it does not manage the token, ' +
        'and 409 if authentication is off.',
      tags,
      params,
      body: Type.Object({
        overlapSeconds: Type.Integer({ minimum: 0, maximum: 365 * daySeconds, default: 3600, description: 'Time for which the previous secret still works.' }),
        expiresSeconds: lifetime('New lifetime, from now. By default, the expiry stays the same.'),
      }, { additionalProperties: false, examples: [{ overlapSeconds: 3600 }] }),
      response: { 200: issued, ...problems },
    },
  }, async (request) => {
    const { overlapSeconds, expiresSeconds } = request.body
    const { secret, hash } = newSecret()
    const change = await app.changeAccess(request, () => {
      const delegation = delegationOf(request)
      const rotated = delegation.rotate(delegation.managed(request.params.name), expiresSeconds, overlapSeconds, hash)
      return { action: 'token-rotate', token: storable(rotated) }
    })
    return { ...render(change.token), secret }
  })

  app.delete('/tokens/:name', {
    config: { role: 'any' },
    schema: {
      operationId: 'revokeToken',
      summary: 'Revoke a token',
      description: 'Deletes a token and all tokens that it has created, directly or not. Their streams, uploads, leases and queued writes end on all nodes. ' +
        'Returns 404 if the caller does not manage a token with this name, and 409 if authentication is off.',
      tags,
      params,
      querystring: Type.Object({
        dryRun: Type.Boolean({ default: false, description: 'If true, only returns the tokens that would be revoked.' }),
      }, { additionalProperties: false }),
      response: { 200: revokedTokens, ...problems },
    },
  }, async (request) => {
    rejectConditions(request)
    const { name } = request.params
    let revoked: string[] = []
    function plan (): { action: 'token-revoke', name: string } {
      revoked = [delegationOf(request).managed(name), ...database.access.descendantsOf(name)].map((each) => each.name)
      return { action: 'token-revoke', name }
    }
    await (request.query.dryRun ? raft.readBarrier().then(plan) : app.changeAccess(request, plan))
    return { revoked }
  })

  function delegationOf (request: FastifyRequest): Delegation {
    access.assertOwnRole(request)
    if (!access.isOn || request.caller === null) throw new Problem('AUTH_NOT_ENABLED', { command: 'changewell auth enable' })
    return new Delegation(request.caller, permissions)
  }

  function storable (record: TokenRecord): TokenRecord {
    const { people, ...earlier } = record
    return database.clusterVersion < 4 ? earlier : record
  }

  function render (record: TokenRecord): Static<typeof token> {
    const { name, creator, createdAt, previous } = record
    const { grant, expiresAt } = permissions.ofToken(record)
    const overlapEnd = Math.min(expiresAt, previous?.expiresAt ?? 0)
    return {
      name,
      ...renderRights(grant),
      creator,
      createdAt: timeText(createdAt)!,
      expiresAt: timeText(expiresAt),
      previousExpiresAt: overlapEnd > permissions.trust.now ? timeText(overlapEnd) : null,
      lastUsedAt: timeText(access.uses.lastOf(record)),
    }
  }
}

function timeText (time: number | null): string | null {
  return time === null || time === Infinity ? null : new Date(time).toISOString()
}

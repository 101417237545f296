import { randomBytes } from 'node:crypto'
import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { issuersMax } from '../../../model/access.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { Delegation } from '../../auth/callers/delegation.ts'
import { overlap, type Issuer } from '../../auth/jwt/issuer.ts'
import { keysMax } from '../../auth/jwt/key-cache.ts'
import { podIssuerSetting } from '../../auth/jwt/pod-issuer.ts'
import { checkSettings, type IssuerSettings } from '../../auth/jwt/settings.ts'
import { rejectConditions } from '../../http/checks.ts'
import { consistencyQuery, missing, problems } from '../../http/route-schemas.ts'

const peopleTokenDays = 365

const namePurpose = 'Short name of the issuer. It is the first part of the identity of each caller.'

/** The identities of replicated tokens start with `token:`. */
export const issuerParams = Type.Object({
  name: Type.String({ pattern: '^(?!token$)[a-z0-9][a-z0-9-]{0,62}$', description: namePurpose, examples: [missing] }),
})

const line = (maxLength: number, description: string) => Type.String({ pattern: '^[ -~]+$', maxLength, description })

const shown = {
  url: line(2048, 'The claim `iss` of the tokens. For discovery and sign-in, it must use https, or http with a loopback address.'),
  audience: line(256, 'The claim `aud` must contain this text or the client id.'),
  nameClaim: Type.Optional(line(200, 'Claim with the name of the caller. `email` must be verified. Default: `email` with a client id, otherwise `sub`.')),
  groupsClaim: Type.Optional(line(200, 'Claim with the groups of the caller. A slash selects a nested claim. Default: `groups`.')),
  keys: Type.Optional(Type.Array(Type.Record(Type.String(), Type.Unknown()), {
    minItems: 1, maxItems: keysMax, description: 'Public keys in the JWK format, instead of discovery.',
  })),
  keysUrl: Type.Optional(line(2048, 'URL of the key set, instead of discovery.')),
  ca: Type.Optional(Type.String({ maxLength: 65_536, description: 'CA bundle for verifying the issuer (PEM). Default: the CAs of Node.js.' })),
  clientId: Type.Optional(line(256, 'Id of the OpenID Connect client. It enables single sign-on.')),
  scopes: Type.Optional(Type.Array(Type.String({ pattern: '^[!-~]{1,256}$' }), {
    maxItems: 32, description: 'Scopes for single sign-on, besides `openid`. Default: `profile`, `email` and `offline_access`, if the issuer supports them.',
  })),
  userinfo: Type.Optional(Type.Boolean({
    description: 'If true, a sign-in reads the name, the groups and the email address from the userinfo endpoint, unless the ID token has them. Requires cluster version 3.',
  })),
  tokenDaysMax: Type.Optional(Type.Integer({
    minimum: 0, maximum: 3650, description: `Days by which a token that a caller creates can outlast its JWT. Default: ${peopleTokenDays} with a client id, otherwise 0.`,
  })),
}

const example = { url: 'https://login.example.com', audience: 'changewell', clientId: 'changewell' }

const settings = Type.Object({
  ...shown,
  keysToken: Type.Optional(line(8192, 'Bearer token for loading the keys. It is sent only to the host of `keysUrl`, or else of `url`.')),
  clientSecret: Type.Optional(line(1024, 'Secret of the client.')),
}, {
  additionalProperties: false,
  // This example accepts no token, because its private key was discarded.
  examples: [{ url: missing, audience: 'changewell', keys: [{ kty: 'OKP', crv: 'Ed25519', x: 'EBvxrKAcbYEbLNPEslndvCXNJIOfMhzd2PrHO4Sq9GU' }] }],
})

const exampleIssuer = {
  name: 'corp',
  ...example,
  nameClaim: 'email',
  groupsClaim: 'groups',
  tokenDaysMax: peopleTokenDays,
  hasKeysToken: false,
  hasClientSecret: true,
  status: { keys: 2, loadedAt: '2026-11-23T21:45:10.057Z', failure: null },
}

const issuer = Type.Object({
  name: Type.String({ description: namePurpose }),
  ...shown,
  setting: Type.Optional(Type.String({ description: 'The setting of this node that defines the issuer. The API cannot change such an issuer.' })),
  hasKeysToken: Type.Boolean({ description: 'True if `keysToken` is set. No response contains it.' }),
  hasClientSecret: Type.Boolean({ description: 'True if `clientSecret` is set. No response contains it.' }),
  status: Type.Object({
    keys: Type.Integer({ description: 'Number of keys.' }),
    loadedAt: Type.Union([Type.String(), Type.Null()], { description: 'Time of the last successful load, or null.' }),
    failure: Type.Union([Type.String(), Type.Null()], { description: 'Reason why the last load has failed, or null.' }),
  }, { description: 'The keys on this node.' }),
}, { examples: [exampleIssuer] })

export const issuerList = Type.Object({ issuers: Type.Array(issuer) }, { examples: [{ issuers: [exampleIssuer] }] })

/** Routes for the issuers of JWTs. */
export function issuerRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, database, jwt, raft } = app
  const config = { role: 'admin' as const }
  const tags = ['access']

  function find (name: string): Issuer {
    const found = jwt.issuers.get(name)
    if (found === undefined) throw new Problem('ISSUER_NOT_FOUND', { issuer: name })
    return found
  }

  function assertChangeable (name: string): void {
    if (jwt.issuers.get(name)?.isStored === false) throw new Problem('ISSUER_READ_ONLY', { issuer: name, setting: podIssuerSetting })
  }

  /** The issuer and the audience of a token must select one record. */
  function assertUnique (name: string, wanted: IssuerSettings): void {
    const twin = [...jwt.issuers.values()].find((other) => other.name !== name && overlap(other.settings, wanted))
    if (twin !== undefined) throw new Problem('INVALID_FIELD', { field: '/audience', reason: `is already used by the issuer "${twin.name}", which has the same url` })
  }

  app.get('/issuers', {
    config,
    schema: {
      operationId: 'listIssuers',
      summary: 'List issuers',
      description: 'Returns the issuers whose JWTs the cluster accepts, ordered by name.',
      tags,
      querystring: consistencyQuery,
      response: { 200: issuerList, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    access.recheck(request)
    return { issuers: [...jwt.issuers.values()].map(render) }
  })

  app.put('/issuers/:name', {
    config,
    schema: {
      operationId: 'setIssuer',
      summary: 'Set an issuer',
      description: 'Adds an issuer, or replaces all its settings. Rules give rights to its callers. A change of a URL, an audience or a claim ends ' +
        'their open streams. Returns 403 unless the caller has the rights of all these rules. ' +
        `Returns 409 if authentication is off, if a setting defines the issuer, or if the cluster has ${issuersMax} issuers.`,
      tags,
      params: issuerParams,
      body: settings,
      response: { 200: issuer, ...problems },
    },
  }, async (request) => {
    const { params: { name }, body: { userinfo = false, ...body } } = request
    const isForPeople = body.clientId !== undefined
    const given = { nameClaim: isForPeople ? 'email' : 'sub', groupsClaim: 'groups', tokenDaysMax: isForPeople ? peopleTokenDays : 0, ...body }
    const newKey = userinfo ? { userinfoKey: randomBytes(32).toString('hex') } : {}
    rejectConditions(request)
    checkSettings({ ...given, ...newKey })
    const { keysToken, clientSecret, keys, ca, ...open } = given
    const details = {
      ...open,
      ...keys !== undefined && { keys: keys.length },
      ...ca !== undefined && { hasCa: true },
      ...userinfo && { userinfo },
    }
    await app.changeAccess(request, () => {
      assertChangeable(name)
      // Another key would end the tokens of all people who have signed in.
      const userinfoKey = userinfo ? jwt.issuers.get(name)?.settings.userinfoKey : undefined
      const wanted = { ...given, ...userinfoKey === undefined ? newKey : { userinfoKey } }
      assertUnique(name, wanted)
      // A caller that sets the keys can sign a token for each rule of the issuer.
      const delegation = new Delegation(request.caller!, access.permissions)
      for (const { subject, rights } of database.access.rules.values()) {
        if (/^\w+:([^:]+):/.exec(subject)?.[1] === name) delegation.assertHas(rights)
      }
      return { action: 'issuer-set', issuer: { name, settings: wanted }, details }
    })
    return render(find(name))
  })

  app.post('/issuers/:name/refresh', {
    config,
    schema: {
      operationId: 'refreshIssuer',
      summary: 'Load the keys of an issuer',
      description: 'Loads the keys on this node now, instead of within five minutes. `status.failure` reports an outage of the issuer. Returns 404 if the issuer does not exist.',
      tags,
      params: issuerParams,
      body: Type.Object({}, { additionalProperties: false, examples: [{}] }),
      response: { 200: issuer, ...problems },
    },
  }, async (request) => {
    // Another node may have added the issuer a moment ago. Without a leader, the local copy is sufficient.
    await raft.readBarrier().catch(() => {})
    const found = find(request.params.name)
    found.keyCache.endPause()
    await found.keyCache.refresh()
    access.recheck(request)
    return render(found)
  })

  app.delete('/issuers/:name', {
    config,
    schema: {
      operationId: 'deleteIssuer',
      summary: 'Delete an issuer',
      description: 'All nodes reject its JWTs and end their open streams. Its rules remain. Returns 404 if the issuer does not exist, and 409 if authentication is off or a setting defines the issuer.',
      tags,
      params: issuerParams,
      response: { 204: Type.Null({ description: 'Deleted.' }), ...problems },
    },
  }, async (request, reply) => {
    rejectConditions(request)
    await app.changeAccess(request, () => {
      const { name } = find(request.params.name)
      assertChangeable(name)
      return { action: 'issuer-delete', name }
    })
    return reply.code(204).send(null)
  })
}

function render ({ name, settings, keyCache, isStored }: Issuer): Static<typeof issuer> {
  const { keysToken, clientSecret, userinfoKey, ...open } = settings
  return {
    name,
    ...open,
    ...userinfoKey !== undefined && { userinfo: true },
    ...!isStored && { setting: podIssuerSetting },
    hasKeysToken: keysToken !== undefined,
    hasClientSecret: clientSecret !== undefined,
    status: { keys: keyCache.keys.size, loadedAt: keyCache.loadedAt?.toISOString() ?? null, failure: keyCache.failure },
  }
}

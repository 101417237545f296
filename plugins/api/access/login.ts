import { randomBytes } from 'node:crypto'
import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { createLoginToken } from '../../auth/credentials/login-token.ts'
import { problems } from '../../http/route-schemas.ts'

export const loginToken = Type.Object({ token: Type.String({ description: 'Bearer token.' }) }, { examples: [{ token: 'cwl_YW5u.1795470310057.hV3kq8' }] })

/** The route that exchanges a password for a token. */
export function loginRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, database } = app

  app.post('/auth/login', {
    config: { role: 'any' },
    schema: {
      operationId: 'logIn',
      summary: 'Exchange a password for a token',
      description: 'Returns a bearer token with the identity and the rights of the user. The token ends when the line of the user in the password ' +
        'file changes. Returns 403 unless the request has a password. The first call in a cluster requires a leader and cluster version 2.',
      tags: ['access'],
      body: Type.Object({
        expiresSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 3650 * 86_400, description: 'Lifetime. By default, the token lasts as long as the password.' })),
      }, { additionalProperties: false, examples: [{ expiresSeconds: 3600 }] }),
      response: { 200: loginToken, ...problems },
    },
  }, async (request) => {
    const principal = request.caller?.principal
    if (principal?.kind !== 'file' || principal.passwordHash === undefined) {
      throw new Problem('GRANT_REFUSED', { reason: 'a login requires a user name and a password' })
    }
    if (database.access.loginKey === null) {
      await app.changeAccess(request, () => ({ action: 'login-key-create', key: randomBytes(32).toString('hex') }))
    }
    const { expiresSeconds } = request.body
    const now = Math.floor(access.permissions.trust.now)
    const expiresAt = expiresSeconds === undefined ? null : now + expiresSeconds * 1000
    const login = { user: principal.identity, expiresAt }
    return { token: createLoginToken(login, principal.passwordHash, database.access.loginKey!) }
  })
}

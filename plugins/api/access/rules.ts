import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { Delegation } from '../../auth/callers/delegation.ts'
import { checkSubject, subjectCharactersMax, subjectPattern } from '../../auth/credentials/principal.ts'
import { rejectConditions } from '../../http/checks.ts'
import { consistencyQuery, missing, problems } from '../../http/route-schemas.ts'
import { grantWarnings, warnings } from './grant-warnings.ts'
import { grantOf, newRights, renderRights, rights } from './rights.ts'

const subjectPurpose = '`user:NAME` for an identity in the files or in a client certificate. `user:ISSUER:NAME`, `group:ISSUER:GROUP` or ' +
  '`claim:ISSUER:CLAIM=VALUE` for the callers of an issuer.'

const example = { subject: 'group:corp:payments', read: ['acme'], write: ['*/staging'], admin: false, metrics: false }

const rule = Type.Object({ subject: Type.String({ description: subjectPurpose }), ...rights }, { examples: [example] })

const params = Type.Object({
  subject: Type.String({
    maxLength: subjectCharactersMax,
    limits: () => ({ pattern: subjectPattern.source }),
    description: subjectPurpose,
    examples: [`user:${missing}`],
  }),
})

export const ruleList = Type.Object({ rules: Type.Array(rule) }, { examples: [{ rules: [example] }] })

export const writtenRule = Type.Object({ ...rule.properties, warnings }, { examples: [example] })

/** Routes for the rules that give rights to people and groups. */
export function ruleRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, database, raft } = app
  const tags = ['access']

  app.get('/rules', {
    config: { role: 'audit' },
    schema: {
      operationId: 'listRules',
      summary: 'List rules',
      description: 'Returns all rules, ordered by subject. A caller has the rights of all rules for its subjects.',
      tags,
      querystring: consistencyQuery,
      response: { 200: ruleList, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    access.recheck(request)
    const { rules } = database.access
    const subjects = [...rules.keys()].sort()
    return { rules: subjects.map((subject) => ({ subject, ...renderRights(rules.get(subject)!.rights) })) }
  })

  app.put('/rules/:subject', {
    config: { role: 'admin' },
    schema: {
      operationId: 'setRule',
      summary: 'Set a rule',
      description: 'Replaces the rights of a subject on all nodes. At least one right is required. Returns 403 unless the caller has all these ' +
        'rights, and 409 if authentication is off.',
      tags,
      params,
      body: Type.Object(newRights.properties, { additionalProperties: false, examples: [{ read: [missing] }] }),
      response: { 200: writtenRule, ...problems },
    },
  }, async (request) => {
    const { subject } = request.params
    rejectConditions(request)
    checkSubject(subject)
    const grant = grantOf(request.body)
    await app.changeAccess(request, () => {
      new Delegation(request.caller!, access.permissions).assertHas(grant)
      return { action: 'rule-set', rule: { subject, rights: grant } }
    })
    return { subject, ...renderRights(grant), ...grantWarnings(grant, database.catalog, access.of(request)) }
  })

  app.delete('/rules/:subject', {
    config: { role: 'admin' },
    schema: {
      operationId: 'deleteRule',
      summary: 'Delete a rule',
      description: 'Removes the rights of a subject on all nodes. Returns 404 if the subject has no rule, and 409 if authentication is off.',
      tags,
      params,
      response: { 204: Type.Null({ description: 'Deleted.' }), ...problems },
    },
  }, async (request, reply) => {
    const { subject } = request.params
    rejectConditions(request)
    await app.changeAccess(request, () => {
      if (!database.access.rules.has(subject)) throw new Problem('RULE_NOT_FOUND', { subject })
      return { action: 'rule-delete', subject }
    })
    return reply.code(204).send(null)
  })
}

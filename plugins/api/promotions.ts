import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { validateReference } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../lib/schema-type.ts'
import { assertClusterVersion } from '../../model/cluster-version.ts'
import { readViewHistory } from '../../storage/read/branch.ts'
import { isUpward, keptListedMax, planPromotion, type PromotionScope } from '../../storage/plan/promotion.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import { decodePosition } from '../../storage/rows/meta.ts'
import { checkFault, checkKey } from '../http/checks.ts'
import { keyLimits, referenceLimits } from '../http/limits.ts'
import { messageHeader, newMessage, problems } from '../http/route-schemas.ts'
import { runPlan, type Plan } from './run-plan.ts'
import { plannedChange, rejectIdempotencyKey, sendPlan, skippedChecks } from './planned-write.ts'
import { plannedStaging, submission, submitted } from './submission.ts'

const examplePlan = 'k3VZ0d8rT1mQ5yXw.Zr1c0aQ9xT4m'

const body = Type.Object({
  from: Type.String({ description: 'Name or id of the source tenant.', limits: referenceLimits }),
  to: Type.String({ description: 'Name or id of the target tenant.', limits: referenceLimits }),
  collection: Type.Optional(Type.String({ description: 'Promotes only this collection.', limits: referenceLimits })),
  keys: Type.Optional(Type.Array(Type.String({ limits: keyLimits }), {
    minItems: 1, maxItems: importChangesMax, description: 'Promotes only these keys. Requires `collection`.',
  })),
  delete: Type.Optional(Type.Boolean({ description: 'Also deletes the keys that only the target has. Not allowed if the source is a descendant of the target.' })),
  dryRun: Type.Optional(Type.Boolean({ description: 'Returns the changes without making them. Fails if schemas, validation hooks or quotas would reject them. The role `read` is enough: see `skippedChecks`.' })),
  plan: Type.Optional(Type.String({ description: 'The `plan` of an earlier response. If the promotion would now make other changes, it fails with the code `PLAN_OUTDATED`.', examples: [examplePlan] })),
  message: Type.Optional(newMessage),
  ...submission,
}, {
  additionalProperties: false,
  examples: [{ from: 'acme/deployments', to: 'acme', dryRun: true }],
  limits: () => ({ dependentRequired: { keys: ['collection'] } }),
})

type Body = Static<typeof body>

const listedKeys = Type.Array(Type.Object({
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
}), { description: `The first ${keptListedMax} of these keys.` })

export const promoted = Type.Object({
  previous: Type.Integer({ minimum: 0, description: 'The revision before the promotion.' }),
  revision: Type.Integer({ minimum: 0, description: 'The revision after the promotion. Equals `previous` if nothing was written.' }),
  plan: Type.String({ description: 'Identifies the changes. To make exactly these changes after a dry run, send it with the promotion.' }),
  promotedFrom: Type.Object({
    tenant: Type.String({ description: 'Name of the source tenant.' }),
    revision: Type.Integer({ minimum: 0, description: 'Revision at which the promotion read the source.' }),
  }, { description: 'The origin that each change records in the history.' }),
  unchanged: Type.Integer({ minimum: 0, description: 'Number of keys that already have the value of the source.' }),
  keptCount: Type.Integer({ minimum: 0, description: 'Number of keys that only the target has, and that `delete` would delete.' }),
  kept: listedKeys,
  skippedCount: Type.Integer({ minimum: 0, description: 'Number of keys that stay as they are, because they expire in the source or have a lease in either tenant.' }),
  skipped: listedKeys,
  excludedCount: Type.Integer({ minimum: 0, description: 'Number of keys that stay as they are, because their schema has `"x-promote": false` in either tenant.' }),
  excluded: listedKeys,
  sealedCount: Type.Integer({ minimum: 0, description: 'Number of keys that stay as they are, because their value is sealed in either tenant.' }),
  sealed: listedKeys,
  skippedChecks,
  staging: plannedStaging,
  changes: Type.Array(Type.Object({
    ...plannedChange,
    inheritedFrom: Type.Optional(Type.String({ description: 'Name of the tenant that shares the value in `inherited`.' })),
    inherited: Type.Optional(Type.Any({ description: 'The inherited value that a new key overrides, or that applies again after a deletion.' })),
  }), { description: 'The changes of the promotion, in order.' }),
}, {
  examples: [{
    previous: 1049,
    revision: 1050,
    plan: examplePlan,
    promotedFrom: { tenant: 'acme/staging', revision: 1049 },
    unchanged: 12,
    keptCount: 1,
    kept: [{ collection: 'settings', key: 'legacy' }],
    skippedCount: 0,
    skipped: [],
    excludedCount: 1,
    excluded: [{ collection: 'settings', key: 'db.host' }],
    sealedCount: 0,
    sealed: [],
    changes: [{ type: 'put', tenant: 'acme/production', collection: 'settings', key: 'checkout', before: 3, data: 5 }],
  }],
})

/** The route that copies the values of one tenant to another (docs/decisions/0132). */
async function promotions (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.post('/promotions', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'promoteValues',
      summary: 'Promote values to another tenant',
      description: 'Copies the own values of a tenant, a collection or chosen keys to another tenant, in one atomic write. ' +
        'Creates missing collections. Does not copy inherited values, keys that expire, child tenants, sharing or schemas. ' +
        'Leaves sealed values alone, and keys whose schema has `"x-promote": false`. ' +
        'Requires the role `read` on both tenants, and `write` on the target, except for a dry run. ' +
        `A promotion can have ${importChangesMax} changes, with ${importBytesMax / 1024 / 1024} MiB of old and new values. ` +
        'Send `dryRun` to see the changes first. A request with `plan` is safe to retry. ' +
        'Returns 404 if a tenant, the collection or a chosen key does not exist.',
      tags: ['tenants'],
      headers: Type.Object(messageHeader),
      querystring: Type.Object({}, { additionalProperties: false }),
      body,
      response: { 200: promoted, 202: submitted, ...problems },
    },
  }, async (request, reply) => {
    assertPermissions(request, request.body)
    checkRequest(request, request.body)
    return sendPlan(reply, await runPlan(request, reply, () => readPromotion(request)))
  })

  /** The response contains the values of both tenants. Rights and names can change during each pause. */
  function assertPermissions (request: FastifyRequest, { from, to }: Pick<Body, 'from' | 'to'>): void {
    const access = app.access.of(request)
    access.assert('read', from, '/from')
    const { dryRun = false, propose = false } = request.body as Body
    if (!dryRun) access.assert(propose ? 'propose' : 'write', to, '/to')
    access.assert('read', to, '/to')
  }

  /** Checks the whole request before any data is read. */
  function checkRequest (request: FastifyRequest, { from, to, collection, keys }: Body): void {
    rejectIdempotencyKey(request, 'to retry safely, send the plan of a dry run')
    checkFault(validateReference(from), '/from')
    checkFault(validateReference(to), '/to')
    if (collection !== undefined) checkFault(validateReference(collection), '/collection')
    else if (keys !== undefined) throw new Problem('INVALID_FIELD', { field: '/collection', reason: 'is required for keys' })
    for (const [at, key] of keys?.entries() ?? []) checkKey(key, config.keyBytesMax, `/keys/${at}`)
  }

  /** Reads both tenants at one revision. */
  async function readPromotion (request: FastifyRequest): Promise<Plan> {
    assertClusterVersion(database, 2)
    const view = await database.store.view()
    try {
      const { revision } = decodePosition(await view.get('meta', metaKeys.applied))
      const content = request.body as Body
      const history = await readViewHistory(view, database, { references: [content.from, content.to] })
      const catalog = await history.readCatalog()
      assertPermissions(request, content)
      const scope = scopeOf(catalog, content)
      // An id can have had another name in the view. Errors and the response contain this name.
      const names = { from: scope.from.name, to: scope.to.name }
      for (const [name, reference] of [[names.from, content.from], [names.to, content.to]] as const) {
        if (!app.access.of(request).can('read', name)) throw new Problem('TENANT_RENAMED', { tenant: reference })
      }
      const { changes, compare, sourceHash, ...counts } = await planPromotion(view, catalog, scope)
      assertPermissions(request, names)
      const promotedFrom = { tenant: names.from, revision }
      for (const change of changes) change.promotedFrom = promotedFrom
      const write = { compare, allowsReaders: content.dryRun === true }
      return { changes, revision, write, sourceHash, details: { promotedFrom, ...counts } }
    } finally {
      await view.release()
    }
  }
}

function scopeOf (catalog: Catalog, { from, to, collection, keys, delete: deletes = false }: Body): PromotionScope {
  const tenants = { from: catalog.existingTenant(from, '/from'), to: catalog.existingTenant(to, '/to') }
  const scope = { ...tenants, collection, keys, deletes }
  if (!deletes || !isUpward(scope)) return scope
  throw new Problem('INVALID_FIELD', {
    field: '/delete', reason: 'is not allowed for a source below the target, because it would delete all keys that the source does not override',
  })
}

export default fp(promotions, { name: 'api/promotions', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'fairness', 'writes', 'seams'] })

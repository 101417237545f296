import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { Type } from '../../../../../lib/schema-type.ts'
import { assertClusterVersion } from '../../../../../model/cluster-version.ts'
import { isDecimal, isWithin, validateCollectionName, validateMessage } from '../../../../../model/names.ts'
import { Problem } from '../../../../../model/problem.ts'
import type { Freeze, GuardChange, GuardedTenant } from '../../../../../model/protection.ts'
import { asOfNow, freezesOf } from '../../../../../storage/rows/guards.ts'
import { visibleGuards } from '../../../../auth/callers/visible-guards.ts'
import { checkFault, rejectConditions } from '../../../../http/checks.ts'
import { consistencyQuery, problems, tenantParams } from '../../../../http/route-schemas.ts'
import { isVisible } from '../../proposals/permitted.ts'
import { findFrozenRollouts, pauseForFreeze } from '../../rollouts/frozen.ts'
import { checkStages } from '../../proposals/stages.ts'
import { frozen, guardList, newFreeze, newProtection, protection, unfrozen, unprotected } from './schemas.ts'

const tags = ['proposals']
const notFound = 'Returns 404 if the tenant does not exist.'

/** The example must not match a tenant of a live system. */
const params = tenantParams('no-such-tenant')
const querystring = Type.Object({}, { additionalProperties: false })

async function protectionRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, raft } = app

  app.get('/protections', {
    config: { role: 'any' },
    schema: {
      operationId: 'listProtections',
      summary: 'List protections and freezes',
      description: 'Returns the entries of the tenants on which the caller has a role, and those of their ancestors. A star in a pattern stands only for the ancestors of existing tenants. Administrators get all.',
      tags,
      querystring: consistencyQuery,
      response: { 200: guardList, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    return await app.responses.inTurn(request, async () => {
      app.access.recheck(request)
      const access = app.access.of(request)
      const protections = current(database.settings.protections).map(markDeleted)
      const freezes = currentFreezes().map(markDeleted)
      return {
        protections: await visibleGuards(access, database.catalog, protections),
        freezes: (await visibleGuards(access, database.catalog, freezes)).map(renderFreeze),
      }
    })
  })

  app.put('/tenants/:tenant/protection', {
    config: { role: 'admin' },
    schema: {
      operationId: 'protectTenant',
      summary: 'Protect a tenant',
      description: 'From now on, a write that changes an effective value of the tenant or of a descendant needs these stages. ' +
        'Replaces the earlier protection of the tenant. Requires cluster version 4. ' + notFound,
      tags,
      params,
      querystring,
      body: newProtection,
      response: { 200: protection, ...problems },
    },
  }, async (request) => {
    const { stages, exempt = [], requireTrial } = request.body
    if (requireTrial === true && stages.length === 0) {
      throw new Problem('INVALID_FIELD', { field: '/requireTrial', reason: 'needs at least one stage' })
    }
    for (const [at, name] of exempt.entries()) checkFault(validateCollectionName(name), `/exempt/${at}`)
    await raft.readBarrier()
    checkStages(database, stages)
    const entry = { stages, exempt: [...new Set(exempt)], ...requireTrial === true && { requireTrial } }
    const tenant = nameOf(request.params.tenant)
    await change(request, tenant, { action: 'protect', ...entry })
    return { tenant, ...entry }
  })

  app.delete('/tenants/:tenant/protection', {
    config: { role: 'admin' },
    schema: {
      operationId: 'unprotectTenant',
      summary: 'Remove a protection',
      description: 'Removes the protection of a tenant. That of an ancestor then applies. Requires cluster version 4. ' + notFound,
      tags,
      params,
      querystring,
      response: { 200: unprotected, ...problems },
    },
  }, async (request) => {
    await raft.readBarrier()
    const tenant = nameOf(request.params.tenant)
    const wasProtected = current(database.settings.protections).some((entry) => entry.tenant === tenant)
    if (!wasProtected) database.catalog.existingTenant(tenant)
    await change(request, tenant, { action: 'unprotect' })
    return { wasProtected }
  })

  app.put('/tenants/:tenant/freeze', {
    config: { role: 'any' },
    schema: {
      operationId: 'freezeTenant',
      summary: 'Freeze a tenant',
      description: 'Refuses the writes that change an effective value of the tenant or of a descendant, and pauses their rollouts. ' +
        'An earlier freeze of the tenant keeps its reason. Requires the role `write` or `approve`, and cluster version 4. ' + notFound,
      tags,
      params,
      querystring,
      body: newFreeze,
      response: { 200: frozen, ...problems },
    },
  }, async (request) => {
    const { reason } = request.body
    checkFault(validateMessage(reason), '/reason')
    if (reason.trim() === '') checkFault('must not be empty', '/reason')
    const tenant = await freezableName(request, request.params.tenant)
    await change(request, tenant, { action: 'freeze', reason })
    const freeze = currentFreezes().find((entry) => entry.tenant === tenant)
    if (freeze === undefined) throw new Problem('PLAN_OUTDATED', { revision: database.revision })
    const ids = await app.responses.inTurn(request, () => findFrozenRollouts(database, freeze))
    const records = await Promise.all(ids.map((id) => (
      pauseForFreeze({ database, propose: (write) => raft.propose(write) }, id, freeze))))
    const access = app.access.of(request)
    const pausedRollouts = records.flatMap((record) => record && isVisible(access, record) ? record.id : [])
    return { ...renderFreeze(freeze), pausedRollouts }
  })

  app.delete('/tenants/:tenant/freeze', {
    config: { role: 'any' },
    schema: {
      operationId: 'unfreezeTenant',
      summary: 'End a freeze',
      description: 'Ends the freeze of a tenant, even a deleted one. Its rollouts continue. Requires the role `write` or `approve`, and cluster version 4. ' +
        'Returns 404 if the tenant does not exist and has no freeze.',
      tags,
      params,
      querystring,
      response: { 200: unfrozen, ...problems },
    },
  }, async (request) => {
    const tenant = await freezableName(request, request.params.tenant)
    const wasFrozen = currentFreezes().some((entry) => entry.tenant === tenant)
    if (wasFrozen) await change(request, tenant, { action: 'unfreeze' })
    else database.catalog.existingTenant(tenant)
    const remaining = currentFreezes().filter((entry) => isWithin(tenant, entry.tenant))
    return { wasFrozen, remaining: remaining.map(renderFreeze) }
  })

  function current<Entry extends GuardedTenant> (entries: Entry[] = []): Entry[] {
    return entries.map((entry) => asOfNow(database.catalog, entry)).sort((a, b) => a.tenant < b.tenant ? -1 : 1)
  }

  function markDeleted<Entry extends GuardedTenant> (entry: Entry): Entry & { isDeleted?: true } {
    return database.catalog.tenantByName(entry.tenant) === null ? { ...entry, isDeleted: true } : entry
  }

  function currentFreezes (): Freeze[] {
    return current(freezesOf(database.catalog, database.settings, database.clusterVersion))
  }

  /** A protection or a freeze can outlive its tenant. */
  function nameOf (reference: string): string {
    return isDecimal(reference) ? database.catalog.existingTenant(reference).name : reference
  }

  /** @throws Problem FORBIDDEN, UNAUTHENTICATED, TENANT_NOT_FOUND, CLUSTER_VERSION_TOO_LOW */
  async function freezableName (request: FastifyRequest, reference: string): Promise<string> {
    await raft.readBarrier()
    const access = app.access.of(request)
    const name = database.catalog.tenant(reference)?.name ?? reference
    access.assert(access.can('approve', name) ? 'approve' : 'write', reference)
    assertClusterVersion(database, 4)
    return nameOf(reference)
  }

  /** The command has the name, because rights refer to names. */
  async function change (request: FastifyRequest, tenant: string, change: GuardChange): Promise<void> {
    rejectConditions(request)
    const { identity } = app.access.of(request)
    const outcome = await raft.propose({ kind: 'guard', tenant, change, ...identity !== null && { author: identity } })
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
  }
}

function renderFreeze ({ path, createdAt, ...freeze }: Freeze): Static<typeof guardList>['freezes'][number] {
  return { ...freeze, createdAt: new Date(createdAt).toISOString() }
}

export default fp(protectionRoutes, { name: 'api/protection', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'fairness'] })

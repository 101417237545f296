import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../lib/schema-type.ts'
import {
  leftOutLimits, leftOutReasons, LeftOutSearch, type LeftOut,
} from '../../../../storage/read/left-out/left-out-search.ts'
import { countedKeysMax } from '../../../../storage/read/left-out/tenant-summaries.ts'
import { FairSemaphore } from '../../../fairness/fair-semaphore.ts'
import { consistency, problems, tenantParams, withHeaders } from '../../../http/route-schemas.ts'
import { confirmInherit, inheritHeader, inheritQuery } from '../../../api/inherit.ts'

const querystring = Type.Object({
  inherit: Type.Optional({
    ...inheritQuery.inherit,
    description: 'Adds the keys of ancestors that reach the tenant, and the sharing of their collections. They need no role on the ancestor.',
  }),
  descendants: Type.Optional(Type.Boolean({
    description: 'If `false`, omits the items of child tenants.', examples: [true],
  })),
  summary: Type.Optional(Type.Boolean({ description: 'Adds `tenants` and `countedKeys` to the response.', examples: [true] })),
  consistency,
}, { additionalProperties: false })

const item = Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.Optional(Type.String({ description: 'Absent if the item is the tenant itself.' })),
  key: Type.Optional(Type.String({ description: 'Set for a key.' })),
  pattern: Type.Optional(Type.String({ description: 'Set for a schema.' })),
  shared: Type.Optional(Type.Boolean({ description: 'Is `true` for the sharing of the collection, whether it starts or ends.' })),
  commit: Type.Optional(Type.String({ description: 'The start of the id of the commit whose job has had the change, which can come from an earlier commit. Absent if no job had to write the item.' })),
  reason: Type.Enum([...leftOutReasons], {
    description: '`taken-back`: an abort, an undo or another write has restored the earlier content. `replaced`: the item was changed outside Git. ' +
      'The other values say why `apply --partial` could not write the change: a freeze, a change on both sides, a temporary value, a refused write, or a running rollout.',
  }),
})

const tenantSummary = Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.' }),
  inGit: Type.Boolean({ description: 'Is `true` if a mark names the tenant.' }),
  addedCount: Type.Integer({ minimum: 0, description: 'Number of permanent keys that Git lacks, in the collections that it has.' }),
  temporaryCount: Type.Integer({ minimum: 0, description: 'Number of values with a TTL or a lease in these collections.' }),
  rollingCount: Type.Integer({ minimum: 0, description: 'The part of the total `rollingCount` that belongs to this tenant.' }),
  otherCollections: Type.Array(Type.String(), { description: 'Names of the collections that have keys, and that Git lacks.' }),
})

const countedKey = Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
  temporary: Type.Boolean({ description: 'Is `true` for a temporary value, and `false` for a permanent key that Git lacks.' }),
})

export const leftOut = Type.Object({
  items: Type.Array(item, {
    description: `At most ${leftOutLimits.items} items. A longer list first loses those with the reason \`replaced\`.`,
  }),
  rollingCount: Type.Integer({
    minimum: 0, description: 'Number of differing items that are omitted, because a running or paused rollout changes them.',
  }),
  gaps: Type.Array(Type.String(), {
    description: 'One sentence for each reason why items can be missing. An empty `items` means agreement only if this list is empty too.',
  }),
  tenants: Type.Optional(Type.Array(tenantSummary, {
    description: 'Only with `summary`: the tenant and its child tenants. With `inherit`, also each ancestor with a count above 0 for the keys that reach the tenant. ' +
      'Empty if there is a gap, or if Git has none of these tenants.',
  })),
  countedKeys: Type.Optional(Type.Array(countedKey, {
    description: `Only with \`summary\`: the first ${countedKeysMax} added or temporary keys that \`tenants\` counts.`,
  })),
}, {
  examples: [{
    items: [{ tenant: 'acme', collection: 'settings', key: 'timeoutMs', commit: '9fceb02d0ae5', reason: 'taken-back' }],
    rollingCount: 0,
    gaps: [],
  }],
})

/** The route that shows where the cluster differs from the last commit of `apply --git`. */
async function leftOutRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app
  // A parsed mark can need 20 times the size of its text, so each caller has one at a time.
  const searches = new FairSemaphore({
    turns: 1, resource: 'comparisons with Git at a time', waitSeconds: config.requestTimeoutSeconds,
  })

  app.get('/tenants/:tenant/left-out', {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'listLeftOut',
      summary: 'List changes that are left out',
      description: 'Compares the current data of the tenant and its child tenants with the marks of `changewell apply --git`, also with those of its ancestors. Lists each tenant, collection, key, schema and sharing that differs. Items that no mark names are not listed, but `summary` counts such keys.',
      tags: ['changes'],
      params: tenantParams(),
      querystring,
      response: { 200: withHeaders(leftOut, inheritHeader), ...problems },
    },
  }, async (request, reply) => {
    const { descendants = true, summary = false } = request.query
    const inherit = confirmInherit(request.query, reply)
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()

    async function search (): Promise<LeftOut> {
      app.access.recheck(request)
      const tenant = database.catalog.existingTenant(request.params.tenant)
      const { id, name } = tenant
      const comparison = new LeftOutSearch(database, { tenant, descendants, inherit })
      const found = await (summary ? comparison.runWithSummaries() : comparison.run())
      // The search compares by name, and another tenant can have got the name meanwhile.
      if (database.catalog.tenantByName(name)?.id === id) return found
      return { items: [], rollingCount: 0, gaps: ['The tenant was renamed or deleted during the request.'] }
    }

    return await searches.run(request.owner, () => app.responses.inTurn(request, search))
  })
}

export default fp(leftOutRoute, {
  name: 'api/left-out', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'fairness'],
})

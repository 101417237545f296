import type { FastifyRequest } from 'fastify'
import type { FindConsumed } from '../../../../storage/plan/new-state.ts'

export function consumedFor ({ server: app, owner }: FastifyRequest): FindConsumed {
  return async (tenants) => {
    const found = await app.consumers.list(owner, { tenant: 0, includes: (id) => tenants.has(id) })
    const isComplete = found.unreachable.length === 0 && found.incompleteSeconds === 0
    if (found.consumers.length > 0) return app.database.catalog.tenant(found.consumers[0]!.tenant)?.id
    return isComplete ? null : undefined
  }
}

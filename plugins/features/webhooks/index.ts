import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { Webhook } from '../../../model/types.ts'
import type { WriteCheck } from '../../write-checks/write-check.ts'
import { checkOf } from './call.ts'

/** Validation hooks: the HTTP servers in the settings of the cluster that approve or reject writes. */
async function webhooks (app: FastifyInstance): Promise<void> {
  let hooks: readonly Webhook[] = []
  let checks: WriteCheck[] = []
  app.addWriteCheck(() => {
    const current = app.database.settings.webhooks
    if (current !== hooks) checks = current.map(checkOf)
    hooks = current
    return checks
  })
}

export default fp(webhooks, { name: 'webhooks', fastify: '5.x', dependencies: ['storage', 'write-checks'] })

import type { Server } from 'node:net'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { readFileBudget } from '../connections/file-budget.ts'
import { limitBodies } from './bodies.ts'
import { capacityOf, type Capacity } from './capacity.ts'
import { limitCatalog } from './catalog.ts'
import { limitConnections } from './connections.ts'
import { FairSemaphore } from './fair-semaphore.ts'
import { reportFileShortage } from './file-shortage.ts'
import { ownerOf } from './owner.ts'
import { Responses } from './responses.ts'
import { limitUncommitted } from './uncommitted.ts'

declare module 'fastify' {
  interface FastifyInstance {
    responses: Responses
    /** Turns for parsing large bodies, whose values can need 20 times the size of their text. */
    parsing: FairSemaphore
    capacity: Capacity
    /** Applies the capacity to a listener. */
    limitConnections: (server: Server, kind: 'api' | 'health') => void
  }
  interface FastifyRequest {
    /** The name under which the request counts for shares. It can change, so keep it for as long as you count. */
    readonly owner: string
  }
}

/** Gives each caller a share of the memory and the work that all routes need (docs/decisions/0148). */
async function fairness (app: FastifyInstance): Promise<void> {
  const { config, database } = app
  app.decorateRequest('owner', {
    getter (this: FastifyRequest) { return ownerOf(database, app.access.isOn ? this.caller?.identity : null) },
  })
  app.decorate('responses', new Responses(app))
  app.decorate('parsing', new FairSemaphore({
    turns: 8, resource: 'large bodies that are parsed at a time', waitSeconds: config.requestTimeoutSeconds,
  }))
  app.scheduleLargeBodies((request, parse) => app.parsing.run(request.owner, parse))
  app.decorate('capacity', capacityOf(config, readFileBudget()))
  const limit = limitConnections(app)
  const watch = reportFileShortage(app)
  app.decorate('limitConnections', (server, kind) => {
    if (kind === 'health') return limit(server, app.capacity.healthConnectionsMax)
    limit(server, app.capacity.connectionsMax)
    watch(server)
  })
  app.limitConnections(app.server, 'api')
  limitBodies(app)
  limitCatalog(app)
  limitUncommitted(app)
}

export default fp(fairness, { name: 'fairness', fastify: '5.x', dependencies: ['storage', 'auth', 'raft', 'problems', 'json', 'readiness'] })

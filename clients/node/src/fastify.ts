import type { FastifyInstance } from 'fastify'
import { openReplica, type Replica, type ReplicaOptions } from './index.ts'

declare module 'fastify' {
  interface FastifyInstance {
    replica: Replica
  }
}

async function changewell (app: FastifyInstance, options: ReplicaOptions | { replica: Replica }): Promise<void> {
  const replica = 'replica' in options ? options.replica : await openReplica(options)
  app.decorate('replica', replica)
  app.addHook('onClose', () => replica.close())
}

/**
 * A Fastify plugin that provides `app.replica`, and closes it together with the app. Pass `{ replica }` from `connect`
 * or `localReplica`, or the options of `openReplica`.
 */
export default Object.assign(changewell, {
  // All plugins of the app can use the replica. This property has the same effect as the package fastify-plugin.
  [Symbol.for('skip-override')]: true,
})

import type { FastifyInstance } from 'fastify'
import { openReplica, type Replica, type ReplicaOptions } from './index.ts'
import { countServedRequests } from './served-requests.ts'

declare module 'fastify' {
  interface FastifyInstance {
    replica: Replica
  }
}

type Options = (ReplicaOptions | { replica: Replica }) & {
  /** Reports the requests of the app, so that a rollout can judge a change by them. Default: false. */
  countRequests?: boolean | undefined
}

async function changewell (app: FastifyInstance, { countRequests = false, ...options }: Options): Promise<void> {
  if (typeof countRequests !== 'boolean') {
    throw new TypeError('The option "countRequests" must be true or false. Pass a function as "consumer.requests".')
  }
  const replica = 'replica' in options ? options.replica : await openReplica(options)
  app.decorate('replica', replica)
  app.addHook('onClose', () => replica.close())
  if (countRequests) replica.countRequestsWith(countServedRequests(app))
}

/**
 * A Fastify plugin that provides `app.replica`, and closes it together with the app. Pass `{ replica }` from `connect`
 * or `localReplica`, or the options of `openReplica`. With `countRequests: true`, the replica reports the requests of
 * the app.
 */
export default Object.assign(changewell, {
  // All plugins of the app can use the replica. This property has the same effect as the package fastify-plugin.
  [Symbol.for('skip-override')]: true,
})

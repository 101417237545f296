import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../model/problem.ts'
import type { Principal } from '../auth/credentials/principal.ts'
import { callAs } from './call-api.ts'
import { followChanges } from './follow-changes.ts'
import type { Changewell } from './interface.ts'
import { runWhileLeader } from './leader-task.ts'
import { pluginCheck } from './plugin-check.ts'
import { pluginRegistry } from './plugin-registry.ts'
import { registerPlugin } from './register-plugin.ts'
import { addRequestCaller } from './request-caller.ts'
import { watchHooks } from './watch-hooks.ts'

type Options = Pick<Changewell, 'env'>

/** Registers the plugins of users (docs/decisions/0213). Without any, it adds nothing. */
async function extensions (app: FastifyInstance, { env }: Options): Promise<void> {
  const { plugins } = app.extensions
  if (plugins.length === 0) return
  addRequestCaller(app)
  // A pipelined write could otherwise overtake one that waits in the hook of a plugin.
  app.addHook('onRequest', (_request, { raw: response }, next) => {
    if (response.socket === null) response.once('socket', () => process.nextTick(next))
    else next()
  })
  // The error handler of a plugin also gets the refusals of the node, such as a missing role.
  app.addHook('onError', (_request, _reply, error: Error, next) => {
    if (error instanceof Problem) {
      Object.assign(error, { statusCode: app.renderProblem(error).status })
    }
    next()
  })
  watchHooks(app)

  const taskStops: Array<() => Promise<void>> = []
  app.addHook('preClose', stopTasks)
  // Runs after the hooks of the plugins, and before the database closes.
  app.addHook('onClose', async () => {
    app.extensions.isListening = false
    await stopTasks()
  })
  for (const plugin of plugins) {
    await registerPlugin(app, plugin, interfaceFor(plugin.name))
    app.log.info({ plugin: plugin.name, file: plugin.file }, 'plugin loaded')
  }

  async function stopTasks (): Promise<void> {
    await Promise.all(taskStops.map((stop) => stop()))
  }

  function interfaceFor (plugin: string): Changewell {
    const principal: Principal = { kind: 'plugin', identity: `plugin:${plugin}` }
    return {
      identity: principal.identity,
      env,
      registry: pluginRegistry(app, plugin),
      call: callAs(app, { principal }),
      changes: (options) => followChanges(app, principal, options),
      addWriteCheck (name, check) {
        const checks = [pluginCheck(app, plugin, name, check)]
        app.addWriteCheck(() => checks)
      },
      whileLeader (task) { taskStops.push(runWhileLeader(app, plugin, task)) },
    }
  }
}

export default fp(extensions, {
  name: 'extensions',
  fastify: '5.x',
  dependencies: [
    'extension-state', 'trace', 'fast-path', 'problems', 'metrics', 'auth', 'raft', 'write-checks',
  ],
})

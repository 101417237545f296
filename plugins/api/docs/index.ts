import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify'
import fp from 'fastify-plugin'
import { renderErrorsPage, type ExplainedError } from './errors-page.ts'
import { onlyJsonSchemas } from './json-schemas.ts'
import { buildSite } from './site.ts'

export type { ExplainedError } from './errors-page.ts'

export interface DocsOptions {
  version: string
  /** All errors of the API. */
  errors: readonly ExplainedError[]
  /** All routes of the API. The list is complete when the first request arrives. */
  routes: readonly RouteOptions[]
}

/** Serves the OpenAPI document, Swagger UI and the list of errors. The first request loads Swagger (125 ms). */
async function docs (app: FastifyInstance, { version, errors, routes }: DocsOptions): Promise<void> {
  let building: Promise<FastifyInstance> | null = null
  const site = () => (building ??= build())
  app.addHook('onClose', async () => (await building?.catch(() => null))?.close())

  async function build (): Promise<FastifyInstance> {
    const { list, sharedSchemas } = app.extensions.routes
    try {
      const described = list.map((route) => ({ ...route, schema: onlyJsonSchemas(route.schema ?? {}) }))
      return await buildSite([...routes, ...described], sharedSchemas, app.config, version, errors)
    } catch (err) {
      if (list.length === 0) throw err
      // Swagger cannot resolve all references that Fastify accepts.
      const plugins = [...new Set(list.map(({ config }) => config!.plugin))]
      app.log.warn({ err, plugins }, 'schemas of plugins left out of the OpenAPI document')
      const bare = list.filter(({ schema }) => schema?.hide !== true).map((route) => ({ ...route, schema: {} }))
      return await buildSite([...routes, ...bare], [], app.config, version, errors)
    }
  }

  const hidden = { config: { role: 'open' as const }, logLevel: 'warn' as const, schema: { hide: true } }
  const page = renderErrorsPage(errors)
  app.get('/openapi.json', hidden, async () => (await site()).swagger())
  app.get('/documentation/errors', hidden, async (_request, reply) => reply.type('text/html; charset=utf-8').send(page))
  for (const url of ['/documentation', '/documentation/*']) {
    app.get(url, hidden, async (request, reply) => pass(await site(), request, reply))
  }
}

async function pass (site: FastifyInstance, { method, url, headers }: FastifyRequest, reply: FastifyReply) {
  // Fastify drops the body of a response to HEAD.
  const response = await site.inject({ method: method === 'HEAD' ? 'GET' : method as 'GET', url, headers })
  if (response.statusCode === 404) return reply.callNotFound()
  for (const [name, value] of Object.entries(response.headers)) {
    if (value !== undefined && name !== 'connection' && name !== 'transfer-encoding') reply.header(name, value)
  }
  return reply.code(response.statusCode).send(response.rawPayload)
}

export default fp(docs, { name: 'api/docs', fastify: '5.x', encapsulate: true, dependencies: ['extension-state'] })

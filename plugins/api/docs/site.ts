import type { FastifyInstance, FastifySchema, RouteOptions } from 'fastify'
import { nextTurn, Slices } from '../../../lib/pacing/slices.ts'
import { applyLimits } from './apply-limits.ts'
import { finishDocument, type Document } from './document.ts'
import type { ExplainedError } from './errors-page.ts'
import { theme } from './theme.ts'

const description = `Changewell is a strongly consistent key-value store for configuration data with a replayable change feed.

To get started, [create a tenant](#/tenants/createTenant), [create a collection](#/collections/createCollection) and
[write a key](#/keys/putKey). Then [read the change feed](#/changes/listChanges).

- **Revisions.** Every change increments the revision of the database. Each response returns the current revision in the
  header \`Changewell-Revision\`.
- **Errors.** Error responses are problem documents (RFC 9457) with a stable \`code\`.
- **Examples.** The prefilled examples are safe to send to a live system. They delete nothing and reconfigure nothing.`

const tags = [
  { name: 'tenants', description: 'Manage tenants, the namespaces for data. Names are paths, such as `acme/deployments`' },
  { name: 'collections', description: 'Manage the collections of a tenant, which contain its keys' },
  { name: 'keys', description: 'Read and write the current values' },
  { name: 'schemas', description: 'Manage the JSON Schemas that values must satisfy' },
  { name: 'changes', description: 'Write changes, and read the feed as pages, long polls or streams' },
  { name: 'transactions', description: 'Commit several changes atomically if conditions are met' },
  { name: 'proposals', description: 'Have a second person approve a write, and roll it out in stages' },
  { name: 'leases', description: 'Delete keys when their holder stops renewing' },
  { name: 'receipts', description: 'Get the outcome of writes that did not wait for their commit' },
  { name: 'cluster', description: 'Manage members, leadership and settings' },
  { name: 'access', description: 'Manage tokens and rules, and read the audit log' },
  { name: 'health', description: 'Monitor a node, and take it out of service' },
]

/**
 * Builds a separate Fastify instance that serves the OpenAPI document and Swagger UI at /documentation. The instance
 * never listens: the node calls it with `inject`.
 */
export async function buildSite (
  routes: Iterable<RouteOptions>, sharedSchemas: readonly unknown[], config: FastifyInstance['config'],
  version: string, errors: readonly ExplainedError[]
): Promise<FastifyInstance> {
  // Node.js loads a package with all its dependencies without a pause. The order divides this work into similar parts.
  const { default: Fastify } = await import('fastify')
  await import('yaml')
  await nextTurn()
  const { default: swagger } = await import('@fastify/swagger')
  await nextTurn()
  const { default: swaggerUi } = await import('@fastify/swagger-ui')
  await nextTurn()
  const site = Fastify()
  // The routes exist only for the document. They receive no requests, so their schemas are not compiled.
  site.setValidatorCompiler(() => () => true)
  site.setSerializerCompiler(() => JSON.stringify)
  await site.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: { title: 'Changewell', description, version, license: { name: 'Apache-2.0', identifier: 'Apache-2.0' } },
      tags,
      externalDocs: { url: 'documentation/errors', description: 'List of error codes' },
    },
    refResolver: { buildLocalReference: ({ $id }, _base, _fragment, count) => typeof $id === 'string' ? $id : `Schema${count}` },
    transformObject: (made) => {
      if (!('openapiObject' in made)) return made.swaggerObject
      // The URL is relative to /openapi.json. The option `servers` accepts only absolute URLs.
      return { ...finishDocument(made.openapiObject as Document, errors), servers: [{ url: './' }] }
    },
  })
  await site.register(swaggerUi, {
    routePrefix: '/documentation',
    // Makes the URLs of the assets relative.
    indexPrefix: '.',
    // Swagger UI resolves this URL relative to `/documentation/json`, so `../` is the root of the API.
    transformSpecification: (document) => ({ ...document, servers: [{ url: '../' }] }),
    transformSpecificationClone: false,
    theme,
    // `BaseLayout` removes the top bar of Swagger UI, which can load documents from other addresses.
    uiConfig: { docExpansion: 'list', deepLinking: true, layout: 'BaseLayout' },
  })
  for (const schema of sharedSchemas) site.addSchema(schema)
  const slices = new Slices()
  for (const { method, url, schema, config: rule } of routes) {
    if (method === 'HEAD' || schema?.hide === true) continue
    // The routes of a plugin can differ only in their constraints.
    if ([method].flat().some((each) => site.hasRoute({ method: each, url }))) continue
    if (slices.isOver) await slices.next()
    // Open routes need no credentials.
    const described = rule?.role === 'open' ? { ...schema, security: [] } : schema ?? {}
    site.route({ method, url, schema: applyLimits(described, config) as FastifySchema, handler: async () => null })
  }
  await site.ready()
  await nextTurn()
  // Builds the document, which Swagger keeps for all requests.
  site.swagger()
  await nextTurn()
  return site
}

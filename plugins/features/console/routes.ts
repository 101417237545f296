import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { builtFile } from '../../../lib/built-file.ts'
import { Problem } from '../../../model/problem.ts'
import { commandFileRoutes } from './command-file.ts'

/**
 * The output of console/build.js: the console, and the documentation in the subfolder `docs`. It does not exist if the
 * node runs from its TypeScript sources.
 */
const folder = builtFile('browser/')

const types: Record<string, string> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
}

const pageHeaders = {
  // The page can load files and data only from this node, and other pages cannot embed it.
  'content-security-policy': "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
}

/**
 * Serves `/`: the console to browsers, and links to the main routes to other clients. If the console is disabled,
 * browsers get the API reference. Also serves the documentation at `/docs/`, and the command as one file.
 */
async function consoleRoutes (app: FastifyInstance, { version }: { version: string }): Promise<void> {
  const files = app.config.console ? readFiles() : new Map<string, Buffer>()
  const page = files.get('index.html')
  // The links are relative, because a proxy can serve the node under a path prefix.
  const body = {
    name: 'changewell',
    version,
    links: { documentation: 'documentation', health: 'health', changes: 'changes', tenants: 'tenants' },
  }
  const options = { config: { role: 'open' as const }, logLevel: 'warn' as const, schema: { hide: true } }

  app.get('/', options, async (request, reply) => {
    if (request.url === '*') return reply.callNotFound()
    reply.header('vary', 'accept')
    if (!/\btext\/html\b/i.test(request.headers.accept ?? '')) return body
    if (page === undefined) return reply.redirect(body.links.documentation)
    return reply.headers(pageHeaders).type(types['.html']!).send(page)
  })

  commandFileRoutes(app, options)

  // Without the slash, the relative links of the page would be wrong.
  app.get('/docs', options, async (_request, reply) => reply.redirect('docs/'))

  app.get<{ Params: { '*': string } }>('/docs/*', options, async ({ method, url, params: { '*': path } }, reply) => {
    const name = extname(path) === '' ? `${path || 'index'}.html` : path
    const content = files.get(`docs/${name}`)
    if (content === undefined) throw new Problem('ROUTE_NOT_FOUND', { method, path: url })
    return reply.headers(pageHeaders).type(types[extname(name)]!).send(content)
  })

  app.get<{ Params: { file: string } }>('/console/:file', options, async ({ method, url, params: { file } }, reply) => {
    const content = file.includes('/') ? undefined : files.get(file)
    if (content === undefined) throw new Problem('ROUTE_NOT_FOUND', { method, path: url })
    // The name of the file contains a hash of its content.
    reply.header('cache-control', 'public, max-age=31536000, immutable').header('x-content-type-options', 'nosniff')
    return reply.type(types[extname(file)]!).send(content)
  })
}

function readFiles (): Map<string, Buffer> {
  const names = existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : []
  return new Map(names.filter((name) => extname(name) !== '').map((name) => [name, readFileSync(new URL(name, folder))]))
}

export default fp(consoleRoutes, { name: 'api/console', fastify: '5.x', encapsulate: true, dependencies: ['auth', 'metrics'] })

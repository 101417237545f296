import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../model/problem.ts'
import type { CheckedRequest } from '../http/fast-path/index.ts'
import { Caller, fullAccess, type Access, type CallerContext } from './access.ts'
import { Authenticator, type Identification } from './authenticator.ts'
import { AuthFiles } from './files.ts'
import { hostCheck, isLocal } from './host-check.ts'
import { authMetrics, type DeniedCounts } from './metrics.ts'
import { allRights, type Grant } from './rights.ts'
import { ruleOf, type RouteRule, type RouteWithRule } from './rules.ts'

declare module 'fastify' {
  interface FastifyInstance {
    access: AccessControl
  }
  interface FastifyRequest {
    /** The permissions of the caller. Null on open routes, and when access control is disabled. */
    caller: Caller | null
  }
}

export interface AccessControl {
  /** True if access control is enabled. */
  isOn: boolean
  routes: readonly RouteWithRule[]
  /** Returns the permissions of the caller. */
  of: (request: Pick<FastifyRequest, 'caller'>) => Access
  /**
   * Checks the access rule of the route again. Call this after a wait, because permissions may have changed.
   *
   * @throws Problem FORBIDDEN, UNAUTHENTICATED
   */
  recheck: (request: CheckedRequest) => void
  /** Returns the permissions of all known callers, starting with anonymous callers. */
  list: () => (Grant & { identity: string | null })[]
  /** Calls the listener after each change of credentials or rights. Returns a function that removes the listener. */
  onChange: (listener: () => void) => () => void
  /** Reloads the password, token and policy files. */
  reload: () => Promise<void>
  /** Identifies the loaded content of these files, by the name of their setting. */
  fileDigests: () => Record<string, string>
}

/** Authenticates callers and checks their permissions. Throws an error if a later route has no access rule. */
async function auth (app: FastifyInstance): Promise<void> {
  const { config } = app
  const routes: RouteWithRule[] = []
  const listeners = new Set<() => void>()
  const denied: DeniedCounts = { UNAUTHENTICATED: 0, FORBIDDEN: 0, TOO_MANY_ATTEMPTS: 0, HOST_NOT_ALLOWED: 0 }
  const files = new AuthFiles(config, app.log, () => { for (const listener of listeners) listener() })
  const isOn = files.isConfigured
  app.addHook('onRoute', (route) => { routes.push(ruleOf(route)) })
  authMetrics(app.metrics.registry, denied, files.counts)
  app.decorateRequest('caller', null)
  app.decorate('access', {
    isOn,
    routes,
    of (request) {
      if (!isOn) return fullAccess
      if (request.caller === null) throw new Error('an open route cannot check the permissions of its caller')
      return request.caller
    },
    recheck (request) {
      request.caller?.authorize(request.routeOptions.config as RouteRule, request.params)
    },
    list () {
      if (!isOn) return [{ identity: null, ...allRights }]
      const { identities, policy: { value: policy } } = files
      return [null, ...identities].map((identity) => ({ identity, ...policy.rightsOf(identity).grant }))
    },
    onChange (listener) {
      listeners.add(listener)
      return () => { listeners.delete(listener) }
    },
    reload: () => files.reload(),
    fileDigests: () => files.digests,
  })
  const { allowedHosts, tlsCert, host, httpHost } = config
  const hostProblem = hostCheck({
    allowedHosts, listenHost: tlsCert === '' ? host : httpHost, isAllowedOrigin: app.cors.isAllowed,
  })
  if (isOn) await authenticate(app, files, denied)
  else logOpenAccess(app)
  app.addHook('onRequest', function checkHost (request, _reply, next) {
    const isAnonymous = isOn ? request.caller?.identity === null : !isOpen(request)
    const problem = isAnonymous ? hostProblem(request) : null
    if (problem === null) return next()
    denied.HOST_NOT_ALLOWED++
    next(problem)
  })
}

async function authenticate (app: FastifyInstance, files: AuthFiles, denied: DeniedCounts): Promise<void> {
  await files.open(app.config.clientCa !== '')
  app.addHook('onClose', () => files.close())
  const { passwords, tokens, policy } = files
  const authenticator = new Authenticator({
    hashes: passwords.isConfigured ? () => passwords.value : null,
    tokens: tokens.isConfigured ? () => tokens.value : null,
    failuresMax: app.config.authFailuresMax,
  })
  addAuthHooks(app, authenticator, {
    database: () => app.database,
    rightsOf: (identity) => policy.value.rightsOf(identity),
    schemes: authenticator.schemes,
    onDenied: ({ code }) => { if (code in denied) denied[code as keyof DeniedCounts]++ },
  })
  const paths = [passwords, tokens, policy].filter(({ isConfigured }) => isConfigured).map(({ path }) => path)
  app.log.info({ paths }, `access control enabled${policy.isConfigured ? '' : ', authenticated callers have full access'}`)
}

function isOpen ({ is404, routeOptions: { config } }: FastifyRequest): boolean {
  return is404 || config.role === 'open'
}

function addAuthHooks (app: FastifyInstance, authenticator: Authenticator, context: CallerContext): void {
  // Runs before the body is read.
  app.addHook('onRequest', function identify (request, _reply, next) {
    if (isOpen(request)) return next()
    let identification
    try {
      identification = authenticator.identify(request)
    } catch (error) {
      return reject(error as Error)
    }
    // Most callers are identified without a promise, which makes their requests faster.
    if (identification instanceof Promise) identification.then(accept, reject)
    else accept(identification)

    function accept (found: Identification): void {
      if (found.identity !== null) request.log = request.log.child({ identity: found.identity })
      request.caller = new Caller(found, context)
      next()
    }

    function reject (error: Error): void {
      if (error instanceof Problem) context.onDenied(error)
      next(error)
    }
  })
  app.addCheck(app.access.recheck)
  // Permissions may have changed while the body was received.
  app.addHook('preValidation', (request, _reply, next) => {
    if (request.body !== undefined) app.access.recheck(request)
    next()
  })
}

/** Warns if anonymous callers on other machines have full access. */
function logOpenAccess ({ config, log }: FastifyInstance): void {
  if (config.clientAuth === 'required') {
    log.info('access control disabled, callers with a client certificate have full access')
    return
  }
  const hosts = [...new Set(config.httpPort === null ? [config.host] : [config.host, config.httpHost])]
  log[hosts.every(isLocal) ? 'debug' : 'warn']({ hosts }, 'access control disabled, anonymous callers have full access')
}

// `validation` rejects a malformed query first. `json` parses a large body before the permissions are checked again.
export default fp(auth, { name: 'auth', fastify: '5.x', dependencies: ['cors', 'fast-path', 'tls', 'metrics', 'storage', 'validation', 'json'] })

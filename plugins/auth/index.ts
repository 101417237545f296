import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { secretPrefix, type AccessMode } from '../../model/access.ts'
import { Problem } from '../../model/problem.ts'
import type { CheckedRequest } from '../http/fast-path/index.ts'
import { Caller, type Access, type CallerContext } from './callers/caller.ts'
import { MissingRoles } from './callers/missing-roles.ts'
import { OpenAccess, type OpenContext } from './callers/open-access.ts'
import { Alarm } from './alarm.ts'
import { Authenticator } from './callers/authenticator.ts'
import { AuthFiles } from './files/auth-files.ts'
import { hostCheck, isLocal } from './host-check.ts'
import { Trust } from './callers/trust.ts'
import { authMetrics, type DeniedCounts } from './metrics.ts'
import { Permissions } from './callers/permissions.ts'
import { anonymous, localIdentity, type Principal, type Verifier } from './credentials/principal.ts'
import { allRights, type Grant } from './rights/rights.ts'
import { ruleOf, type RouteRule, type RouteWithRule } from './rights/route-roles.ts'
import { TokenUses } from './credentials/token-uses.ts'

declare module 'http' {
  interface IncomingMessage {
    /** Set only if a plugin calls the API inside the node. */
    principal?: Principal
  }
}

declare module 'fastify' {
  interface FastifyInstance {
    access: AccessControl
  }
  interface FastifyRequest {
    /**
     * The caller with its own roles; `access.of` returns those that apply. Null on open routes, and without a client
     * certificate while access control is disabled.
     */
    caller: Caller | null
  }
}

export interface AccessControl {
  /** True if access control is enabled. It can become true at any time. */
  readonly isOn: boolean
  /** True if access control is enabled for the whole cluster, and not only by the files of this node. */
  readonly isReplicated: boolean
  /** A node with files always enforces roles. */
  readonly mode: AccessMode
  missingRoles: MissingRoles
  permissions: Permissions
  uses: TokenUses
  routes: readonly RouteWithRule[]
  /** Returns the permissions of the caller. */
  of: (request: Pick<FastifyRequest, 'caller'>) => Access
  /**
   * Checks the access rule of the route again. Call this after a wait, because permissions may have changed.
   *
   * @throws Problem FORBIDDEN, UNAUTHENTICATED
   */
  recheck: (request: CheckedRequest) => void
  /** Like `recheck`, but also refuses a caller in permissive mode. */
  assertOwnRole: (request: CheckedRequest) => void
  /** Returns the permissions of anonymous callers, and of the callers with credentials in files or certificates. */
  list: () => (Grant & { identity: string | null })[]
  /** Calls the listener after each change of credentials or rights. Returns a function that removes the listener. */
  onChange: (listener: () => void) => () => void
  /** Calls the listeners. Call this if `Credential.isValid` can have changed without a change of a record. */
  recheckReaders: () => void
  setVerifier: (verifier: Verifier) => void
  /** Reloads the password, token and policy files. */
  reload: () => Promise<void>
  /** Identifies the loaded content of these files, by the name of their setting. */
  fileDigests: () => Record<string, string>
}

/** Authenticates callers and checks their permissions. Throws an error if a later route has no access rule. */
async function auth (app: FastifyInstance): Promise<void> {
  const { config, database } = app
  const routes: RouteWithRule[] = []
  const listeners = new Set<() => void>()
  const denied: DeniedCounts = {
    UNAUTHENTICATED: 0, CREDENTIAL_EXPIRED: 0, FORBIDDEN: 0, TOO_MANY_ATTEMPTS: 0, HOST_NOT_ALLOWED: 0,
  }
  const files = new AuthFiles(config, app.log, onRightsChange)
  const { passwords, tokens, isConfigured: hasFiles } = files
  const trust = new Trust(config.authStaleSeconds)
  const permissions = new Permissions(files, () => database.access, trust)
  const alarm = new Alarm(() => trust.now, recheckReaders)
  const isReplicated = (): boolean => database.access.isEnabled || trust.cluster?.hasJoinedSecured === true
  const isOn = (): boolean => hasFiles || isReplicated()
  const authenticator = new Authenticator({
    hashes: passwords.isConfigured ? () => passwords.value : null,
    tokens: tokens.isConfigured ? () => tokens.value : null,
    permissions,
    isReplicated,
    failuresMax: config.authFailuresMax,
  })
  const context: CallerContext = {
    database: () => database,
    permissions,
    uses: new TokenUses(),
    recheckAt: (time) => alarm.set(time),
    schemes: () => authenticator.schemes,
    onDenied: ({ code }) => { if (code in denied) denied[code as keyof DeniedCounts]++ },
  }
  const missingRoles = new MissingRoles(permissions)
  const openContext: OpenContext = {
    mode, missingRoles, nameOf: (reference) => database.catalog.tenant(reference)?.name ?? reference,
  }
  // A request has no caller if it started while access control was disabled.
  const anonymousCaller = new Caller(anonymous, context)

  function mode (): AccessMode {
    if (hasFiles) return 'enforced'
    const stored = database.access.mode
    return stored === 'off' && trust.cluster?.hasJoinedSecured === true ? 'enforced' : stored
  }

  function recheck (request: CheckedRequest): void {
    const current = mode()
    if (current === 'off') return
    const caller = request.caller ?? anonymousCaller
    if (current === 'enforced') authorize(caller, request)
    else if ('raw' in request) authorize(new OpenAccess(caller, request, openContext), request)
    // Fastify repeats a refused request of the fast path. Its credentials may have become valid since the first one.
    else authorize(caller.uncounted(), request)
  }

  function recheckReaders (): void {
    for (const listener of listeners) listener()
  }

  function onRightsChange (): void {
    permissions.forget()
    if (mode() === 'enforced') missingRoles.clear()
    recheckReaders()
  }

  database.onAccessChange(onRightsChange)
  app.addHook('onRoute', (route) => { routes.push(ruleOf(route)) })
  app.addHook('onClose', async () => {
    alarm.close()
    await files.close()
  })
  authMetrics(app.metrics.registry, denied, files.counts)
  app.decorateRequest('caller', null)
  app.decorate('access', {
    get isOn () { return isOn() },
    get isReplicated () { return isReplicated() },
    get mode () { return mode() },
    missingRoles,
    routes,
    permissions,
    uses: context.uses,
    of (request) {
      const caller = request.caller ?? anonymousCaller
      // The history names a plugin even without access control.
      const hasOwnRights = mode() === 'enforced' || caller.principal.kind === 'plugin'
      return hasOwnRights ? caller : new OpenAccess(caller, request, openContext)
    },
    recheck,
    assertOwnRole (request) { if (isOn()) authorize(request.caller ?? anonymousCaller, request) },
    list () {
      if (!isOn()) return [{ identity: null, ...allRights }]
      const inRules = [...database.access.rules.keys()].flatMap((subject) => localIdentity(subject) ?? [])
      const names = [...new Set([...files.identities, ...inRules])].sort()
      return [null, ...names].map((identity) => ({ identity, ...permissions.ofLocal(identity).rights.grant }))
    },
    onChange (listener) {
      listeners.add(listener)
      return () => { listeners.delete(listener) }
    },
    recheckReaders,
    setVerifier (verifier) { authenticator.verifier = verifier },
    reload: () => files.reload(),
    fileDigests: () => files.digests,
  })
  const { allowedHosts, tlsCert, host, httpHost } = config
  const hostProblem = hostCheck({
    allowedHosts, listenHost: tlsCert === '' ? host : httpHost, isAllowedOrigin: app.cors.isAllowed,
  })
  if (hasFiles) await openFiles(app, files)
  else if (mode() === 'permissive') app.log.warn('access control is permissive, run: changewell auth enforce')
  else if (isOn()) app.log.info('access control enabled')
  else logOpenAccess(app)
  addAuthHooks(app, authenticator, context)
  app.addHook('onRequest', function checkHost (request, _reply, next) {
    const isAnonymous = isOn() ? request.caller?.identity === null : !isOpen(request)
    const problem = isAnonymous ? hostProblem(request) : null
    if (problem === null) return next()
    denied.HOST_NOT_ALLOWED++
    next(problem)
  })
}

function authorize (caller: Pick<Caller, 'authorize'>, { routeOptions, params }: CheckedRequest): void {
  const rule = routeOptions.config as Partial<RouteRule>
  // A request for an unknown route has no rule.
  if (rule.role !== undefined && rule.role !== 'open') caller.authorize(rule as RouteRule, params)
}

async function openFiles (app: FastifyInstance, files: AuthFiles): Promise<void> {
  await files.open(app.config.clientCa !== '')
  const { passwords, tokens, policy } = files
  const paths = [passwords, tokens, policy].filter(({ isConfigured }) => isConfigured).map(({ path }) => path)
  app.log.info({ paths }, `access control enabled${policy.isConfigured ? '' : ', authenticated callers have full access'}`)
}

function isOpen ({ is404, routeOptions: { config } }: FastifyRequest): boolean {
  return is404 || config.role === 'open'
}

function addAuthHooks (app: FastifyInstance, authenticator: Authenticator, context: CallerContext): void {
  const { access } = app
  // Runs before the body is read.
  app.addHook('onRequest', function identify (request, _reply, next) {
    if (request.raw.principal !== undefined) return accept(request.raw.principal)
    // Another node may have issued the first token of the cluster a moment ago.
    const mayBeBehind = !access.isReplicated && request.headers.authorization?.startsWith(`Bearer ${secretPrefix}`) === true &&
      !isOpen(request) && authenticator.schemes.length === 0
    if (mayBeBehind) context.permissions.trust.renew().then(start, next)
    else start()

    function start (): void {
      // A stream with a certificate can still be open when authentication is switched on.
      if ((!access.isOn && request.clientCertificate === null) || isOpen(request)) return next()
      let principal
      try {
        principal = authenticator.identify(request)
      } catch (error) {
        return reject(error as Error)
      }
      // Most callers are identified without a promise, which makes their requests faster.
      if (principal instanceof Promise) principal.then(accept, reject)
      else accept(principal)
    }

    function accept (found: Principal): void {
      if (found.identity !== null && access.isOn) request.log = request.log.child({ identity: found.identity })
      request.caller = new Caller(found, context)
      next()
    }

    function reject (error: Error): void {
      // The client may have sent these credentials while the cluster ignored them.
      if (error instanceof Problem && access.mode === 'permissive') return accept(anonymous)
      if (error instanceof Problem) context.onDenied(error)
      next(error)
    }
  })
  app.addCheck(access.recheck)
  // Permissions may have changed while the body was received.
  app.addHook('preValidation', function recheck (request, _reply, next) {
    if (request.body !== undefined) access.recheck(request)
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

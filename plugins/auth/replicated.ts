import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../lib/periodic.ts'
import type { AccessChange } from '../../model/access.ts'
import { firstClusterVersion } from '../../model/cluster-version.ts'
import { Problem, type ProblemCode } from '../../model/problem.ts'
import type { Audited, ExpectedToken, CommandDraft } from '../../model/types.ts'
import { retryConflicts } from '../../model/retry-conflicts.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /**
     * Changes a token, a rule or an issuer, and records the change in the audit log. Resolves when this node has
     * applied the change.
     *
     * @param plan checks the request against the current records, and returns the change. Runs again if a rule, an
     * issuer, or a token that the checks depend on changes before the change is applied.
     * @throws Problem AUTH_NOT_ENABLED, CLUSTER_VERSION_TOO_LOW, ACCESS_CHANGED; those of `plan` and of a write
     */
    changeAccess: <Change extends AccessChange>(request: FastifyRequest, plan: () => Change) => Promise<Change>
    /** Returns the author for a command that the audit log records. */
    authorOf: (request: FastifyRequest) => Audited
  }
}

const attemptsMax = 20
const trustIntervalMs = 500
const useIntervalMs = 5000

/** Connects access control with Raft. */
async function replicatedAccess (app: FastifyInstance): Promise<void> {
  const { access, database, raft } = app
  const { trust } = access.permissions
  trust.cluster = raft
  let retries: Promise<unknown> = Promise.resolve()

  function authorOf (request: FastifyRequest): Audited {
    const { identity } = access.of(request)
    return identity === null || database.clusterVersion === firstClusterVersion ? {} : { author: identity }
  }

  /** Returns the tokens that the checks of a change depend on. Changes of other tokens must not delay it. */
  function tokensFor (request: FastifyRequest, change: AccessChange): ExpectedToken[] {
    const records = database.access
    const own = request.caller?.standing?.token
    const rotated = change.action === 'token-rotate' ? change.token.name : undefined
    const lines = [own, rotated].flatMap((name) => name === undefined ? [] : records.lineOf(records.tokens.get(name)!))
    const expected = lines.map(({ name, id = '', hash }) => ({ name, id, hash }))
    if (change.action !== 'token-revoke') return expected
    // A token must not escape its revocation by rotating itself.
    return [...expected, { name: change.name, id: records.tokens.get(change.name)!.id ?? '' }]
  }

  async function attempt<Change extends AccessChange> (request: FastifyRequest, plan: () => Change): Promise<Change> {
    await raft.readBarrier()
    access.assertOwnRole(request)
    // Otherwise, any caller could prepare its own access for the time when authentication is on.
    if (!access.isOn && request.routeOptions.config.enablesAuth !== true) throw new Problem('AUTH_NOT_ENABLED', { command: 'changewell auth enable' })
    const change = plan()
    const outcome = await raft.propose({
      kind: 'access',
      epoch: database.access.epoch,
      ...database.clusterVersion >= 3 && { expectedTokens: tokensFor(request, change) },
      change,
      ...authorOf(request),
    })
    if (outcome.ok) return change
    throw new Problem<ProblemCode>(outcome.code, outcome.params)
  }

  app.decorate('authorOf', authorOf)
  app.decorate('changeAccess', async <Change extends AccessChange>(request: FastifyRequest, plan: () => Change) => {
    return await retryConflicts(attemptsMax, ({ code }) => code === 'ACCESS_CHANGED', (isRetry) => {
      if (!isRetry) return attempt(request, plan)
      // Retries take turns, because only one of several concurrent changes would succeed.
      const attempted = retries.then(() => attempt(request, plan))
      retries = attempted.catch(() => {})
      return attempted
    })
  })

  // A node that is behind may not know yet that authentication is on.
  raft.checkForwarded((draft) => {
    const role = database.access.mode === 'enforced' ? anonymousRole(draft) : null
    if (role === null || access.permissions.ofLocal(null).rights.has(role)) return null
    return new Problem('UNAUTHENTICATED', { reason: `anonymous callers do not have the ${role} role`, schemes: ['Bearer'] })
  })

  // A node with files identifies pods before the cluster has its first rule.
  const needsTrust = (): boolean => app.config.authServiceAccounts ? access.isOn : access.isReplicated
  // Roles can be enforced before the first periodic renewal.
  database.onAccessChange(() => { if (access.mode === 'permissive') void trust.renew() })
  let hadTrust = false
  const stops = [
    repeat(trustIntervalMs, async () => { if (needsTrust()) await trust.renew() }),
    repeat(trustIntervalMs, async () => {
      if (!access.isReplicated || trust.isValid === hadTrust) return
      hadTrust = !hadTrust
      if (!hadTrust) app.log.warn('no leader confirms the tokens and rules, accepting only the credentials in the files')
      access.recheckReaders()
    }),
    repeat(useIntervalMs, async () => {
      const uses = access.uses.due(database.access)
      if (uses.length > 0) await raft.propose({ kind: 'tokens-used', uses })
    }),
  ]
  // A task that waits for a leader must not delay the shutdown.
  app.addHook('preClose', async () => { for (const stop of stops) void stop() })
}

/** Returns the role that a draft needs, if it comes from an anonymous caller. */
function anonymousRole (draft: CommandDraft): 'write' | 'admin' | null {
  if ('author' in draft) return null
  if (draft.kind === 'write') return 'write'
  if (draft.kind === 'access' && 'recipient' in draft.change) return 'admin'
  return ['settings', 'node', 'node-remove'].includes(draft.kind) ? 'admin' : null
}

export default fp(replicatedAccess, { name: 'replicated-access', fastify: '5.x', dependencies: ['auth', 'storage', 'raft'] })

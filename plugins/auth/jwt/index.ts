import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { IssuerRecord } from '../../../model/access.ts'
import { Problem } from '../../../model/problem.ts'
import { FailureLimiter } from '../credentials/failure-limiter.ts'
import { InvalidToken } from './claims.ts'
import { podIssuerName, type PodIssuer } from './pod-issuer.ts'
import type { IssuerSettings } from './settings.ts'
import { ExpiredToken, isJwt, JwtVerifier } from './verifier.ts'
import { labeledGauge } from '../../metrics/collectors.ts'

declare module 'fastify' {
  interface FastifyInstance {
    jwt: JwtVerifier
  }
}

export interface JwtOptions {
  /** Null unless the node accepts the tokens of pods. */
  podIssuer: PodIssuer | null
}

const refreshIntervalMs = 60_000

/** Log records about rejected tokens, in a burst and per minute. */
const rejectionLogsMax = 30

/** Accepts the JWTs of the issuers in the database (docs/decisions/0110), and those of pods. */
async function jwt (app: FastifyInstance, { podIssuer }: JwtOptions): Promise<void> {
  const { access, database, log } = app
  const { permissions } = access
  const verifier = new JwtVerifier({
    log,
    podIssuer,
    now: () => permissions.trust.now,
    isInFiles: (identity) => permissions.isInFiles(identity),
    onRevoked: access.recheckReaders,
  })
  const logLimiter = new FailureLimiter(rejectionLogsMax)
  let suppressed = 0
  let known: IssuerRecord[] | null = null

  function readIssuers (): void {
    const records = [...database.access.issuers.values()]
    if (records.length === known?.length && known.every((record, at) => record === records[at])) return
    known = records
    verifier.setIssuers(records.map(({ name, settings }) => [name, settings as unknown as IssuerSettings]))
    permissions.setPodIssuer(verifier.issuers.get(podIssuerName)?.isStored === false ? podIssuerName : null)
    access.recheckReaders()
  }

  function reject (error: unknown): never {
    if (!(error instanceof InvalidToken)) throw error
    if (logLimiter.waitSeconds('') > 0) suppressed++
    else {
      logLimiter.add('')
      log.info({ reason: error.message, ...error.claimed, ...suppressed > 0 && { suppressed } }, 'JWT rejected')
      suppressed = 0
    }
    throw error instanceof ExpiredToken
      ? new Problem('CREDENTIAL_EXPIRED', { expiredAt: error.expiredAt })
      : new Problem('UNAUTHENTICATED', { reason: `the JWT is invalid, because ${error.message}`, schemes: ['Bearer'] })
  }

  readIssuers()
  database.onAccessChange(readIssuers)
  access.setVerifier((token) => verifier.cached(token) ?? (isJwt(token) ? verifier.verify(token).catch(reject) : null))
  app.decorate('jwt', verifier)
  labeledGauge(app.metrics.registry, 'changewell_issuer_up', '0 if the last attempt to load the keys of an issuer has failed', ['issuer'], () => (
    [...verifier.issuers.values()].map(({ name, keyCache }) => [{ issuer: name }, Number(keyCache.failure === null)])))
  const timer = setInterval(() => {
    verifier.forgetEnded()
    permissions.forgetEnded()
    void verifier.refreshKeys()
  }, refreshIntervalMs).unref()
  app.addHook('preClose', async () => {
    clearInterval(timer)
    verifier.close()
  })
}

export default fp(jwt, { name: 'jwt', fastify: '5.x', dependencies: ['auth', 'metrics', 'storage'] })

import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import type { WriteDraft } from '../../../model/types.ts'
import { requestKey } from '../../../storage/rows/keys.ts'
import { decodeRequest } from '../../../storage/rows/outcomes.ts'
import { eventCounter, gauge } from '../../metrics/collectors.ts'
import { boundValuesOf, type BoundValue } from './bindings.ts'
import { SchemaChecker } from './checker.ts'
import { SchemaGuard } from './guard.ts'
import routes from './routes/index.ts'

declare module 'fastify' {
  interface FastifyInstance {
    schemas: { checker: Pick<SchemaChecker, 'check' | 'assertCompiles'> }
  }
}

/** Checks each write against the JSON Schemas of its collections, on the leader. */
async function schemas (app: FastifyInstance): Promise<void> {
  const { config, database, raft, metrics: { registry } } = app
  const checker = new SchemaChecker({
    waitSeconds: config.writeTimeoutSeconds / 2,
    // A parsed value can need 40 times its size.
    heapMegabytesMax: 512 + Math.ceil(40 * config.bodyBytesMax / 1024 / 1024),
  })
  const refusals = eventCounter(registry, 'changewell_schema_refusals_total', 'Writes that a schema check refused, by error code', ['code'])
  gauge(registry, 'changewell_schema_jobs', 'Schema checks that run in a worker thread or wait for one', () => checker.jobs)
  const guard = new SchemaGuard({
    database,
    checker,
    catchUp: () => raft.readBarrier(),
    isRetry,
    existingSeconds: config.writeTimeoutSeconds / 2,
    onRefused: ({ code }) => refusals.inc({ code }),
    onFailure: (err, reqId) => app.log.error({ err, reqId }, 'schema check failed'),
  })

  async function isRetry ({ idempotency, receipt }: WriteDraft): Promise<boolean> {
    const row = idempotency === undefined ? null : await database.store.get('requests', requestKey(idempotency.key))
    if (row === null) return false
    const { expiresAt, fingerprint } = decodeRequest(row)
    // The key must still exist at the latest time at which the write can be applied.
    return expiresAt > (receipt?.deadline ?? Infinity) && fingerprint.equals(idempotency!.fingerprint)
  }

  raft.addWriteGate({ phase: 'schemas', admit: (write) => guard.checkValues(write), abandon: () => guard.abandon() })
  raft.addWriteGate({ phase: 'new-schemas', admit: (write) => guard.checkNewSchemas(write), abandon: () => guard.abandon() })
  app.decorate('schemas', { checker })
  app.seams.schemas = {
    dryRun: (draft, options) => guard.dryRun(draft, options, config.requestTimeoutSeconds),
    violationsOf: (catalog, then, isWanted) => listViolations(checker, boundValuesOf(catalog, { then }), isWanted),
    assertCompiles: (text, path, isWanted, reader) => checker.assertCompiles(text, path, isWanted, reader),
  }
  app.seams.routes.push({ plugin: routes })
  app.addHook('onClose', () => checker.close())
}

async function listViolations (
  checker: SchemaChecker, values: readonly BoundValue[], isWanted: () => boolean
): Promise<Violations> {
  if (values.length === 0) return { violations: [] }
  try {
    return await checker.check(values, isWanted)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    return { violations: [], truncated: true }
  }
}

export default fp(schemas, { name: 'schemas', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics', 'seams'] })

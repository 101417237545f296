import type { FastifyInstance } from 'fastify'
import type { Static } from 'typebox'
import { Type } from '../../../lib/schema-type.ts'

export const Health = Type.Object({
  status: Type.Enum(['up', 'degraded', 'draining', 'unready'], {
    description: '`up`: ready for requests. `degraded`: ready for requests, but this node cannot reach all voters, has too few file descriptors for more readers, or a clock is wrong. `draining`: taken out of service, or stopping. `unready`: a check fails.',
  }),
  reasons: Type.Array(Type.String(), { description: 'Reasons why the status is not `up`. Empty if the status is `up`.' }),
  revision: Type.Integer({ minimum: 0, description: 'Revision of the database on this node.' }),
  databaseBytes: Type.Integer({ minimum: 0, description: 'Size of the database files of this node.' }),
  diskFreeBytes: Type.Union([Type.Integer({ minimum: 0 }), Type.Null()], { description: 'Free space on the disk of the data directory. Null if the system does not report it.' }),
  version: Type.String({ description: 'Changewell version of this node.' }),
  clusterVersionMax: Type.Integer({ description: 'Highest cluster version that this node supports.' }),
  uptimeSeconds: Type.Integer({ minimum: 0, description: 'Seconds since the process started.' }),
  checks: Type.Record(Type.String(), Type.String(), { description: 'Result of each check: `ok`, or the reason for the failure.' }),
}, {
  examples: [{ status: 'up', reasons: [], revision: 1042, databaseBytes: 8_400_000, diskFreeBytes: 52_000_000_000, version: '0.6.0', clusterVersionMax: 6, uptimeSeconds: 86400, checks: { disk: 'ok', raft: 'ok', 'clock-jump': 'ok', voters: 'ok', clock: 'ok' } }],
})

/** Returns the response of `GET /health`. */
export function healthOf (app: FastifyInstance, version: string): Static<typeof Health> {
  const { config, database, databaseSize, diskSpace: { freeBytes }, readiness } = app
  const checks = readiness.checks()
  const { draining } = readiness
  const failures = readiness.reasons()
  const warnings = readiness.warnings()
  return {
    status: draining !== null ? 'draining' : failures.length > 0 ? 'unready' : warnings.length > 0 ? 'degraded' : 'up',
    reasons: [...draining === null ? [] : [draining], ...failures, ...warnings],
    revision: database.revision,
    databaseBytes: databaseSize.bytes,
    diskFreeBytes: Number.isFinite(freeBytes) ? freeBytes : null,
    version,
    clusterVersionMax: config.clusterVersionMax,
    uptimeSeconds: Math.floor(process.uptime()),
    checks: Object.fromEntries(Object.entries(checks).map(([name, reason]) => [name, reason ?? 'ok'])),
  }
}

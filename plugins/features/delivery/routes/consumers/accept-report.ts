import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { ConsumerReport } from '../../../../../model/consumer.ts'
import { Problem } from '../../../../../model/problem.ts'
import type { TenantNode } from '../../../../../storage/rows/catalog.ts'
import { anonymous, type Principal } from '../../../../auth/credentials/principal.ts'
import type { Report } from '../../consumers/reports.ts'
import { processKey } from '../../consumers/sighting.ts'
import { ownerOf } from '../../../../fairness/owner.ts'

export interface ReportBody extends Partial<ConsumerReport> {
  name: string
  revision: number
  intervalSeconds?: number
  stopped?: boolean
  failed?: boolean
  endedBy?: Report['endedBy']
}

interface ReportRequest extends Pick<FastifyRequest, 'caller'> {
  headers: { 'changewell-consumer'?: string | undefined }
  body: ReportBody
}

/** A report stays valid for this time after its token has expired. */
const renewalMs = 60_000

export function newestRevisionIn ({ revision, rejected }: ReportBody): number {
  return Math.max(revision, rejected?.revision ?? 0)
}

/**
 * Records a report whose revisions this node has. Returns the seconds until the next report.
 *
 * @throws Problem INVALID_FIELD, TOO_MANY_READERS
 */
export function acceptReport (app: FastifyInstance, request: ReportRequest, tenant: TenantNode): number {
  const { name, instance = '', revision, collections, inherit = false, trial, rejected, stopped, failed } = request.body
  checkCombination(request.body)
  const { readiness, job, workload, spare, endedBy, keepsSealed, requests } = request.body
  const { reports, recorder } = app.consumers
  const { identity, authored } = app.access.of(request)
  const tokenId = authored.attribution?.tokenId
  const consumerId = request.headers['changewell-consumer']
  const streamKey = consumerId === undefined ? undefined : processKey(tenant.id, identity, consumerId)
  const root = identity === null ? undefined : ownerOf(app.database, identity)
  // Libraries up to 0.4.0 report before they follow the feed, and then need a second connection.
  const hasArrived = streamKey !== undefined && recorder.hasStream(streamKey)
  const arriving = hasArrived ? 0 : app.tls.replicas.size + app.feed.finiteStreams
  const intervalSeconds = request.body.intervalSeconds ?? reports.intervalSecondsOf(tenant.id, root, arriving)
  const report: Report = { name, instance, revision, inherit, intervalSeconds, tenants: tenant.path }
  if (collections !== undefined) report.collections = collections
  if (keepsSealed !== undefined) report.keepsSealed = keepsSealed
  if (trial !== undefined) report.trial = trial
  if (rejected !== undefined) report.rejected = rejected
  if (readiness !== undefined) report.readiness = readiness
  if (requests !== undefined) report.requests = requests
  if (job === true) report.job = true
  if (workload === true) report.workload = true
  if (spare === true) report.spare = true
  if (identity !== null) report.identity = identity
  if (tokenId) report.tokenId = tokenId
  if (streamKey !== undefined) report.streamKey = streamKey
  if (stopped === true || failed === true) report.stopped = true
  if (failed === true) report.failed = true
  if (report.stopped && endedBy !== undefined) report.endedBy = endedBy
  const isAuthorized = readCheck(app, request.caller?.principal ?? anonymous, tenant.id)
  const owner = root ?? `#${tenant.id}`
  // Many processes with one name need only one place among the reports.
  if (!recorder.hasRoom(report, owner, app.config.consumersMax)) reports.refuse(report)
  reports.add(report, isAuthorized, root)
  recorder.report(report, owner, isAuthorized)
  // One crash is no verdict.
  if (rejected !== undefined && endedBy !== 'program') app.consumers.onRejection(report)
  return intervalSeconds
}

function checkCombination ({ failed, rejected, readiness, job, workload, spare }: ReportBody): void {
  const invalid = (field: string, reason: string): Problem => new Problem('INVALID_FIELD', { field, reason })
  if (failed === true && rejected === undefined) throw invalid('/rejected', 'is required with `failed`')
  if (readiness?.blocked === true && readiness.state !== 'starting') {
    throw invalid('/readiness/blocked', 'requires the state `starting`')
  }
  if (workload === true && job === true) throw invalid('/workload', 'cannot be combined with `job`')
  if (spare === true && (job === true || workload === true)) {
    throw invalid('/spare', 'cannot be combined with `job` or `workload`')
  }
}

/**
 * Returns a function that checks whether the caller can still read a tenant. A closure in the handler would keep the
 * whole request in memory.
 */
function readCheck ({ access, database }: FastifyInstance, principal: Principal, tenant: number): () => boolean {
  return () => {
    if (access.mode !== 'enforced') return true
    const name = database.catalog.tenantById(tenant)?.name
    const standing = access.permissions.standingOf(principal)
    // A program replaces a token that expires, and reports with the new one a few seconds later.
    const hasExpired = standing !== null && standing.expiresAt + renewalMs < Date.now()
    return name !== undefined && standing?.rights.covers('read', name) === true && !hasExpired
  }
}

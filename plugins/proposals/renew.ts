import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { isActive, type ProposedChange } from '../../model/proposal-record.ts'
import type { StageRequest } from '../../model/rollout.ts'
import { exists } from '../../storage/plan/proposal-conflict.ts'
import { planProposalContent } from '../../storage/plan/proposal-content.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import { findProposal } from './act.ts'
import { Permitted } from './permitted.ts'
import { operationOf } from './step-writes.ts'
import { submit, type Submitted } from './submit.ts'

/** Proposes the values of a proposal again, against the current data and in the name of the caller. */
export async function renew (
  app: FastifyInstance, request: FastifyRequest,
  { id, message, stages }: { id: number, message?: string, stages?: StageRequest[] }
): Promise<Submitted> {
  const { database } = app
  const record = await findProposal(app, request, id)
  const permitted = new Permitted(app.access.of(request), database.access, record)
  permitted.assert('renew')
  const earlier = await readProposalContent(database.store, id)
  const toOperations = (changes: ProposedChange[]) => (
    changes.map((change) => operationOf(change, message ?? record.message)))
  const { changes } = await planProposalContent(database, { then: toOperations(earlier.changes) })
  const written = new Set<string>()
  const missing = changes.filter((change) => {
    const place = JSON.stringify([change.tenant, change.collection, change.key])
    // `before` and the catalog say nothing about a place that an earlier change of the proposal has written.
    const isNeeded = written.has(place) || !isDone(app, change)
    if (isNeeded) written.add(place)
    return isNeeded
  })
  if (missing.length === 0) throw new Problem('PROPOSAL_STATE', { id, state: 'without effect on the current data', action: 'renew' })
  const earlierStages = record.rollout?.stages.map(({ ring, seconds, check }) => ({
    ring, seconds, ...check && { check },
  }))
  const mayWrite = record.scope.every((tenant) => app.access.of(request).can('write', tenant))
  const wanted = stages ?? earlierStages ?? []
  return await submit(app, request, { then: toOperations(missing), skipsSchemas: earlier.skipsSchemas === true }, {
    propose: record.needsApproval || !mayWrite || wanted.length === 0,
    stages: wanted,
    ...isActive(record) && { replaces: { id, version: record.version } },
  })
}

function isDone ({ database: { catalog } }: FastifyInstance, change: ProposedChange): boolean {
  const { type, data, before, ttlSeconds } = change
  if (type.endsWith('-create')) return exists(catalog, change)
  if (type.endsWith('-delete')) return !exists(catalog, change)
  return data === before && ttlSeconds === undefined
}

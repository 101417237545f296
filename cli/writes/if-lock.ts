import { unescape } from 'node:querystring'
import { json as jsonOf } from 'node:stream/consumers'
import { Option } from 'commander'
import type { LeaseInfo } from '../../clients/node/src/lease.ts'
import { findLoss, type LossPage } from '../../clients/node/src/lock-loss.ts'
import type { Transaction } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Compare } from '../../model/operation.ts'
import { loadLockSettings } from '../../app/config.ts'
import { callOf, type StreamCall } from '../api/call.ts'
import { renderChange, type Change } from '../api/change.ts'
import { exitCodes } from './lock-exit-codes.ts'

export function ifLockOption (): Option {
  return new Option('--if-lock', `In a program of "changewell lock": write only if the lock is still held. Otherwise, exit with code ${exitCodes.lost}.`)
    .conflicts('dryRun')
}

/**
 * Applies changes in a transaction that compares the key of the lock, and the keys that have `ifRevision`.
 *
 * @returns the revision and the timestamp of each change
 * @throws ExplainedError if a comparison fails
 */
export async function writeIfLocked (
  send: StreamCall, changes: Change[], notes: { tags: string[] | undefined, message: string | undefined }
): Promise<Transaction['changes']> {
  const lock = lockCondition()
  const others = changes.flatMap(({ tenant, collection, key, ifRevision: revision }) => (
    revision === undefined ? [] : { tenant, collection, key, revision }))
  const then = changes.map(({ ifRevision, ...change }) => renderChange({ ...change, ...notes }))
  const content = `{"compare":${JSON.stringify([lock, ...others])},"then":[${then.join()}]}`
  const { body } = await send('POST', '/transactions', { 'content-type': 'application/json' }, content)
  const result = await jsonOf(body) as Transaction
  if (result.succeeded) return result.changes
  const call = callOf(send)
  // The response does not name the comparison that has failed.
  if (others.length > 0 && (await call<Transaction>('POST', '/transactions', { compare: [lock] })).body.succeeded) {
    throw new ExplainedError(`the key ${others[0]!.key} is not at revision ${others[0]!.revision}. Nothing was written.`)
  }
  const leaseId = lock.key.slice(lock.key.lastIndexOf('/') + 1)
  const cause = await findLoss(lock, {
    lease: async () => (await call<LeaseInfo>('GET', `/leases/${encodeURIComponent(leaseId)}`)).body,
    page: async (path) => (await call<LossPage>('GET', path)).body,
  })
  throw new ExplainedError(`the lock is no longer held. Nothing was written. ${cause}`, exitCodes.lost)
}

/** @throws ExplainedError if the variables are missing or invalid */
function lockCondition (): Compare & { revision: number } {
  const { lock, fencingToken } = loadLockSettings()
  const [, ...names] = /^\/tenants\/([^/]+)\/collections\/([^/]+)\/keys\/([^/]+)$/.exec(lock) ?? []
  const [tenant, collection, key] = names.map((name) => unescape(name))
  if (key === undefined || !/^[1-9]\d{0,15}$/.test(fencingToken)) {
    throw new ExplainedError('--if-lock needs CHANGEWELL_LOCK and CHANGEWELL_FENCING_TOKEN, as "changewell lock" sets them. ' +
      'Run this command in a program that "changewell lock" starts.', 2)
  }
  return { tenant: tenant!, collection: collection!, key, revision: Number(fencingToken) }
}

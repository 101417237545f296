import { unescape } from 'node:querystring'
import { json as jsonOf } from 'node:stream/consumers'
import { Option } from 'commander'
import type { LeaseInfo } from '../../clients/node/src/lease.ts'
import { findLoss, type LossPage } from '../../clients/node/src/lock-loss.ts'
import type { Transaction } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Compare } from '../../model/operation.ts'
import { loadLockSettings } from '../../app/config.ts'
import { callOf, type Call, type StreamCall } from '../api/call.ts'
import { renderChange, type Change } from '../api/change.ts'
import { exitCodes } from './lock-exit-codes.ts'

export function ifLockOption (): Option {
  const description = 'In a program of "changewell lock": write only if the lock is still held. ' +
    `Otherwise, exit with code ${exitCodes.lost}.`
  return new Option('--if-lock', description).conflicts('dryRun')
}

interface Notes {
  tags: string[] | undefined
  message: string | undefined
}

type LockCondition = Compare & { revision: number }

const lockPathPattern = /^\/tenants\/([^/]+)\/collections\/([^/]+)\/keys\/([^/]+)$/

/**
 * Applies changes in a transaction that compares the key of the lock, and the keys that have
 * `ifRevision`.
 *
 * @returns the revision and the timestamp of each change
 * @throws ExplainedError if a comparison fails
 */
export async function writeIfLocked (
  send: StreamCall, changes: Change[], notes: Notes
): Promise<Transaction['changes']> {
  const lock = lockCondition()
  const others = changes.flatMap(({ tenant, collection, key, ifRevision: revision }) => (
    revision === undefined ? [] : { tenant, collection, key, revision }))
  const then = changes.map(({ ifRevision, ...change }) => renderChange({ ...change, ...notes }))
  const content = `{"compare":${JSON.stringify([lock, ...others])},"then":[${then.join()}]}`
  const headers = { 'content-type': 'application/json' }
  const { body } = await send('POST', '/transactions', headers, content)
  const result = await jsonOf(body) as Transaction
  if (result.succeeded) return result.changes

  const call = callOf(send)
  // The response does not name the comparison that has failed.
  if (others.length > 0 && await isHeld(call, lock)) {
    const { key, revision } = others[0]!
    throw new ExplainedError(`the key ${key} is not at revision ${revision}. Nothing was written.`)
  }
  const cause = await explainLoss(call, lock)
  const message = `the lock is no longer held. Nothing was written. ${cause}`
  throw new ExplainedError(message, exitCodes.lost)
}

async function isHeld (call: Call, lock: LockCondition): Promise<boolean> {
  const { body } = await call<Transaction>('POST', '/transactions', { compare: [lock] })
  return body.succeeded
}

async function explainLoss (call: Call, lock: LockCondition): Promise<string> {
  const leaseId = lock.key.slice(lock.key.lastIndexOf('/') + 1)
  const leasePath = `/leases/${encodeURIComponent(leaseId)}`
  return await findLoss(lock, {
    lease: async () => (await call<LeaseInfo>('GET', leasePath)).body,
    page: async (path) => (await call<LossPage>('GET', path)).body,
  })
}

/** @throws ExplainedError if the variables are missing or invalid */
function lockCondition (): LockCondition {
  const { lock, fencingToken } = loadLockSettings()
  const [, ...names] = lockPathPattern.exec(lock) ?? []
  const [tenant, collection, key] = names.map((name) => unescape(name))
  if (key === undefined || !/^[1-9]\d{0,15}$/.test(fencingToken)) {
    throw new ExplainedError(
      '--if-lock needs CHANGEWELL_LOCK and CHANGEWELL_FENCING_TOKEN, ' +
      'as "changewell lock" sets them. ' +
      'Run this command in a program that "changewell lock" starts.', 2)
  }
  return { tenant: tenant!, collection: collection!, key, revision: Number(fencingToken) }
}

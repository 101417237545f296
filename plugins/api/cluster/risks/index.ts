import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import type { Risk } from '../../../../model/risk.ts'
import { expiryRisks } from '../../../tls/expiry.ts'
import { lastAdminRisks } from './last-admin.ts'
import { reconnectRisks } from './reconnect.ts'
import { startRisks } from './start.ts'

/** Callers share a result for this time, because a search reads files and makes handshakes. */
const reuseMs = 1000

/** A hanging disk or name server must not block the report of the cluster's health. */
const waitMs = 1300

/**
 * Returns a function that lists the risks of this node, or resolves to null if that takes too long.
 * Only one search runs at a time. See docs/decisions/0204.
 */
export function riskFinder (app: FastifyInstance): () => Promise<Risk[] | null> {
  let shared: Promise<Risk[] | null> | null = null
  return () => {
    if (shared !== null) return shared
    const search = findRisks(app).finally(() => {
      shared = search
      setTimeout(() => { shared = null }, reuseMs).unref()
    })
    shared = Promise.race([search, sleep(waitMs, null, { ref: false })])
    return shared
  }
}

async function findRisks (app: FastifyInstance): Promise<Risk[]> {
  const atRestart = await Promise.all([startRisks(app), reconnectRisks(app)])
  return [...atRestart.flat(), ...app.tls.credentials.flatMap(expiryRisks), ...lastAdminRisks(app)]
}

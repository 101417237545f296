import type { Registry } from 'prom-client'
import { counter } from '../metrics/collectors.ts'
import type { ReloadCounts } from './files/auth-files.ts'

/** Number of rejected requests for each error code. */
export type DeniedCounts = Record<'UNAUTHENTICATED' | 'CREDENTIAL_EXPIRED' | 'FORBIDDEN' | 'TOO_MANY_ATTEMPTS' | 'HOST_NOT_ALLOWED', number>

export function authMetrics (registry: Registry, denied: DeniedCounts, reloads: ReloadCounts): void {
  counter(registry, 'changewell_auth_denied_total', 'Requests rejected by authentication or authorization, by error code', ['code'], () => (
    Object.entries(denied).map(([code, count]) => [{ code }, count])))
  counter(registry, 'changewell_auth_reloads_total', 'Reloads of password, token and policy files, by file and result', ['file', 'result'], () => (
    Object.entries(reloads).flatMap(([file, results]) => (
      Object.entries(results).map(([result, count]) => [{ file, result }, count] as const)))))
}

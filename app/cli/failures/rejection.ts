import type { Violations } from '../../../model/schema-violation.ts'
import { explainViolations } from './violations.ts'

/** The parts of a problem document that commands use. */
export interface ProblemBody extends Partial<Violations> {
  status?: number
  detail?: string
  code?: string
  /** The part of the body that was rejected, and the invalid field, as JSON pointers. */
  pointer?: string
  field?: string
  /** Set if the tenant, the collection or the key does not exist. */
  tenant?: string
  collection?: string
  key?: string
  /** Set if the tenant or the collection did not exist at this revision, or if this change causes RIGHTS_CHANGED. */
  revision?: number
  /** Set if the code is HISTORY_GONE. */
  firstRevision?: number
  /** Set if the code is REVISION_LOST: the last revision of the restored backup. */
  restored?: number
}

/**
 * Returns the explanation of a node. Replaces advice for HTTP clients with commands. Returns undefined if the response
 * is not from a node.
 */
export function explainRejection (problem: ProblemBody, method: string): string | undefined {
  const { detail, code, tenant, collection } = problem
  const place = `${tenant}/${collection?.replaceAll('/', '%2F')}`
  if (['TENANT_NOT_FOUND', 'COLLECTION_NOT_FOUND'].includes(code ?? '') && problem.revision !== undefined) return detail
  switch (code) {
    case 'UNAUTHENTICATED':
      return `${detail?.replace(/ Send valid credentials .*$/, '')} Set --token or --user, or run changewell login.`
    case 'CREDENTIAL_EXPIRED':
      return `${detail?.replace(/ Send a new token\..*$/, '')} Use a new token, or run changewell login.`
    case 'TENANT_NOT_FOUND':
      return `the tenant ${tenant} does not exist. ${method === 'GET'
        ? 'To list all tenants, run: changewell tenants'
        : `To create it, run: changewell tenants create ${tenant}`}`
    case 'COLLECTION_NOT_FOUND':
      return `the tenant ${tenant} has no collection ${collection}. ${method === 'GET'
        ? `To list its collections, run: changewell collections ${tenant}`
        : `To create it, run: changewell collections create ${place}`}`
    case 'KEY_NOT_FOUND':
      return `${detail?.replace(/ Create it .*$/, '')} To list all keys, run: changewell ls ${place}`
    case 'SCHEMA_VIOLATED':
      return explainViolations({ violations: [], ...problem })
    case 'MEMBER_NOT_FOUND':
      return `${detail?.replace(/ GET .*$/, '')} To list all members, run: changewell member list`
    default:
      return detail
  }
}

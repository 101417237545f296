import { shellWord } from '../../lib/shell-word.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import type { StageRequest } from '../../model/rollout-record.ts'
import type { Violations } from '../../model/schema-violation.ts'
import { authorText } from '../../presentation/author-text.ts'
import { stagesText } from '../../model/stage-notation.ts'
import { explainViolations } from './violations.ts'

/** The parts of a problem document that commands use. */
export interface ProblemBody extends Partial<Violations> {
  status?: number
  detail?: string
  code?: string
  /** The part of the body that was rejected, and the invalid field, as JSON pointers. */
  pointer?: string
  field?: string
  /** Why the field is invalid, or why the tenant is frozen. */
  reason?: string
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
  /** Set if the code is STAGES_REQUIRED. */
  stages?: StageRequest[]
  canStage?: boolean
  temporaryValue?: { tenant: string, collection: string, key: string }
  /** Set if the code is TENANT_FROZEN. */
  identity?: string
  root?: string
  createdAt?: string
  /** Set if the code is CREDENTIAL_EXPIRED. */
  expiredAt?: string
  /** Set if the code is ROLLOUT_CONFLICT. */
  id?: number
}

/** By error code: the start of the advice for HTTP clients at the end of `detail`, and the text that replaces it. */
const advice: Record<string, [start: string, replacement: string]> = {
  UNAUTHENTICATED: [' Send valid credentials', ' Set --token or --user, or run changewell login.'],
  FORBIDDEN: [', or send "propose":true', '. For tenants, collections and schemas, use: changewell apply --propose'],
  CREDENTIAL_EXPIRED: [' Send a new token', ' Use a new token, or run changewell login. To renew tokens, set --token-command.'],
  RIGHTS_CHANGED: [' (Reconnect with|Rebuild any)', ' To see your permissions, run: changewell whoami'],
  HISTORY_GONE: [' Read GET', ''],
  INHERITANCE_CHANGED: [' Read GET', ''],
  REVISION_LOST: [' Read GET', ''],
  REVISION_AHEAD: [' If the revision is from', ''],
  REVISION_NOT_FOUND: [' Wait for new changes', ' Check the number.'],
  MEMBER_NOT_FOUND: [' GET /', ' To list all members, run: changewell member list'],
}

/**
 * Returns the explanation of a node. Replaces advice for HTTP clients with commands. Returns undefined if the response
 * is not from a node.
 *
 * @param tokenFile the path of the file with the token of the request, or an empty string
 */
export function explainRejection (problem: ProblemBody, method: string, tokenFile = ''): string | undefined {
  if (problem.code === 'SCHEMA_VIOLATED') return explainViolations({ violations: [], ...problem })
  // A problem can quote the text of another user, such as a ring, or the response of a hook.
  const line = explainInLine(problem, method, tokenFile)
  return line && escapeLine(line)
}

function explainInLine (problem: ProblemBody, method: string, tokenFile: string): string | undefined {
  const { detail, code = '', tenant, collection, revision } = problem
  const place = `${tenant}/${collection?.replaceAll('/', '%2F')}`
  // The advice has no quotation marks, so the pattern cannot match inside a name.
  const replace = (start: string, text: string): string | undefined => detail?.replace(new RegExp(`${start}[^"]*$`), () => text)
  if (code === 'UNAUTHENTICATED' && tokenFile !== '') {
    return replace(' Send valid credentials', ` Write a valid token to ${tokenFile}.`)
  }
  if (Object.hasOwn(advice, code)) return replace(...advice[code]!)
  if (code === 'PLAN_OUTDATED') return 'the data has changed in the meantime, so nothing was written. Run the command again.'
  if (code === 'STAGES_REQUIRED') return explainProtection(problem)
  if (code === 'TENANT_FROZEN') return explainFreeze(problem)
  if (code === 'KEY_NOT_FOUND') return replace(' (Create it|If the tenant)', ` To list all keys, run: changewell ls ${shellWord(place)}`)
  const expectsExisting = method === 'GET' || method === 'DELETE'
  if (code === 'TENANT_NOT_FOUND' && revision === undefined) {
    const hasParent = tenant?.includes('/') === true
    const note = hasParent ? `If ${tenant} is a collection, name only its tenant. ` : ''
    const fix = expectsExisting
      ? 'To list all tenants, run: changewell tenants'
      : `To create it, run: changewell tenants create ${shellWord(tenant ?? '')}${hasParent ? ' --parents' : ''}`
    return `the tenant ${tenant} does not exist. ${note}${fix}`
  }
  if (code === 'COLLECTION_NOT_FOUND' && revision === undefined) {
    const fix = expectsExisting
      ? `To list the collections of ${tenant}, run: changewell collections ${shellWord(tenant ?? '')}`
      : `To create the collection, run: changewell collections create ${shellWord(place)}`
    return `the tenant ${tenant} has no collection ${collection}. If ${place} is a tenant, write ${place}/COLLECTION. ${fix}`
  }
  return detail
}

function explainProtection ({ tenant, stages = [], canStage, temporaryValue }: ProblemBody): string {
  if (temporaryValue !== undefined) {
    const { tenant: holder, collection, key } = temporaryValue
    return `${tenant} is protected, and no stage can try this change, because ${key} has a temporary value in ${holder}/${collection}. ` +
      'Nothing was written. Wait for the end of this value, or delete it or make it permanent in the same write. ' +
      'To write anyway, add --emergency REASON.'
  }
  const fault = canStage === false
    ? 'a rename, a key with a lease, and a TTL that deletes a permanent value cannot have stages. Nothing was written. ' +
      'For a temporary value, use --for. To write anyway, add --emergency REASON. ' +
      'For keys with a lease, an administrator can exempt the collection with: changewell protect --exempt'
    : `this write needs at least the stages ${stagesText(stages)}, before any wider one. Nothing was written. ` +
      'Without --stages, a rollout gets the stages of the protection. To write at once, use --emergency REASON.'
  return `${tenant} is protected, and ${fault}`
}

function explainFreeze (problem: ProblemBody): string {
  const { tenant, reason, identity, createdAt } = problem
  return `${tenant} was frozen by ${authorText(identity, problem) ?? 'an anonymous caller'} at ${createdAt}: ${JSON.stringify(reason)}. Nothing was written. ` +
    'A direct write with --emergency REASON passes. ' +
    `A person who can write or approve there ends the freeze with: changewell unfreeze ${shellWord(tenant!)}`
}

/** The choice between a direct write, a proposal and a rollout. Imports, promotions, reverts and undos share it. */
import type { Import, Submitted } from '../../presentation/responses.ts'
import type { StageRequest } from '../../model/rollout.ts'
import { call, type ApiError } from './call.ts'
import type { Role } from './caller.ts'

/** Fields of a request */
export interface Submission {
  message?: string
  propose?: boolean
  stages?: StageRequest[]
  dryRun?: boolean
}

/** The response to a dry run */
export type DryRun = Pick<Import, 'staging'>

/** Sends the request of a form. For a dry run, it returns the response and leaves the form open. */
export type Send = (submission: Submission) => Promise<DryRun | void> | void

export function isDirect ({ propose = false, stages = [] }: Submission): boolean {
  return !propose && stages.length === 0
}

/** Returns the fields for a preview. It has no stages, because the user chooses them afterwards. */
export function dryRunOf (role: Role): Submission {
  return role === 'propose' ? { dryRun: true, propose: true, stages: [] } : { dryRun: true }
}

/** True for the response to a request that has stored a proposal or started a rollout. */
export function isSubmitted (response: object): response is Submitted {
  return 'needsApproval' in response
}

/** A change of `POST /imports`. `data` is JSON text. */
export interface SentChange {
  type: string
  tenant: string
  data?: string | undefined
  [field: string]: unknown
}

/** Returns the body of `POST /imports`. The values keep all digits. */
export function importBody (changes: SentChange[], submission: Submission): string {
  const items = changes.map(({ data, ...fields }) => data === undefined ? JSON.stringify(fields) : withMember(fields, 'data', data))
  return withMember(submission, 'changes', `[${items.join()}]`)
}

/** Returns an object as JSON text, with one more member that is already JSON text. */
export function withMember (fields: object, name: string, json: string): string {
  const start = JSON.stringify(fields).slice(0, -1)
  return `${start}${start === '{' ? '' : ','}"${name}":${json}}`
}

/** Returns the headers of a direct write. */
export function messageHeaders ({ message }: Submission): Record<string, string> {
  if (message === undefined) return {}
  // A header has one byte for each character, and the node reads these bytes as UTF-8.
  return { 'changewell-message': Array.from(new TextEncoder().encode(message), (byte) => String.fromCharCode(byte)).join('') }
}

/** Like `submitChanges`, but also creates the collection if the tenant only inherits it. */
export async function submitInCollection (change: SentChange, submission: Submission): Promise<Submitted> {
  const { type, tenant, collection } = change
  try {
    return await submitChanges([change], submission)
  } catch (error) {
    if ((error as ApiError).code !== 'COLLECTION_NOT_FOUND' || type === 'delete') throw error
    return await submitChanges([{ type: 'collection-create', tenant, collection }, change], submission)
  }
}

/** Stores changes as a proposal, or starts their rollout. */
export async function submitChanges (changes: SentChange[], submission: Submission): Promise<Submitted> {
  const response = await call('imports', { method: 'POST', body: importBody(changes, submission) })
  return await response.json() as Submitted
}

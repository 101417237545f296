/** The choice between a direct write, a proposal and a rollout. Imports, promotions, reverts and undos share it. */
import type { Import, Submitted } from '../../presentation/responses.ts'
import type { Signal } from '../../model/requests.ts'
import type { StageRequest } from '../../model/rollout-record.ts'
import { ApiError, call } from './call.ts'
import type { Role } from './caller.ts'

/** Fields of a request. Only `emergency` is a header. */
export interface Submission {
  message?: string
  propose?: boolean
  stages?: StageRequest[]
  /** Starts a rollout if the write reaches a protected tenant. */
  rollout?: boolean
  /** The intended effects on requests. A direct write ignores them. */
  expect?: Signal[]
  dryRun?: boolean
  /** The reason for a write that passes protections and freezes */
  emergency?: string
}

/** The response to a dry run */
export type DryRun = Pick<Import, 'staging'>

/** Sends the request of a form. For a dry run, it returns the response and leaves the form open. */
export type Send = (submission: Submission) => Promise<DryRun | void> | void

export function isDirect ({ propose = false, rollout = false, stages = [] }: Submission): boolean {
  return !propose && !rollout && stages.length === 0
}

/** Sends a write, and repeats it as a rollout if a protection requires stages that the user has not chosen. */
export async function sendOrStage (submission: Submission, send: Send): Promise<DryRun | void> {
  try {
    return await send(submission)
  } catch (error) {
    if (!canBeStaged(error) || !isDirect(submission) || submission.stages !== undefined) throw error
    return await send({ ...submission, rollout: true })
  }
}

function canBeStaged (error: unknown): boolean {
  return error instanceof ApiError && error.code === 'STAGES_REQUIRED' && error.facts.canStage === true
}

/** True if a protection or a freeze has refused a write. */
export function isRestricted (error: unknown): boolean {
  return error instanceof ApiError && ['STAGES_REQUIRED', 'TENANT_FROZEN'].includes(error.code)
}

/** Sends a dry run. Protections and freezes do not prevent it, because the form after the preview deals with them. */
export async function sendPreview<Result> (
  dryRun: Submission, send: (dryRun: Submission) => Promise<Result>
): Promise<Result> {
  try {
    return await send(dryRun)
  } catch (error) {
    if (!isRestricted(error)) throw error
    const { stages, ...fields } = dryRun
    return await send(dryRun.propose ? fields : { ...fields, emergency: 'Preview' })
  }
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
export function importBody (changes: SentChange[], { emergency, ...submission }: Submission): string {
  const items = changes.map(({ data, ...fields }) => data === undefined ? JSON.stringify(fields) : withMember(fields, 'data', data))
  return withMember(submission, 'changes', `[${items.join()}]`)
}

/** Returns an object as JSON text, with one more member that is already JSON text. */
export function withMember (fields: object, name: string, json: string): string {
  const start = JSON.stringify(fields).slice(0, -1)
  return `${start}${start === '{' ? '' : ','}"${name}":${json}}`
}

/** Returns the headers of a direct write whose body has no message. */
export function writeHeaders ({ message, emergency }: Submission): Record<string, string> {
  return { ...message !== undefined && { 'changewell-message': toBytes(message) }, ...emergencyHeaders(emergency) }
}

export function emergencyHeaders (reason: string | undefined): Record<string, string> {
  return reason === undefined ? {} : { 'changewell-emergency': toBytes(reason) }
}

/** A header has one byte for each character, and the node reads these bytes as UTF-8. */
function toBytes (text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('')
}

/** Like `submitChanges`, but also creates the collection if the tenant only inherits it. */
export async function submitInCollection (change: SentChange, submission: Submission): Promise<Import | Submitted> {
  const { type, tenant, collection } = change
  try {
    return await submitChanges([change], submission)
  } catch (error) {
    if ((error as ApiError).code !== 'COLLECTION_NOT_FOUND' || type === 'delete') throw error
    return await submitChanges([{ type: 'collection-create', tenant, collection }, change], submission)
  }
}

/** Stores changes as a proposal, or starts their rollout. With `rollout`, the node can also write them at once. */
export async function submitChanges (changes: SentChange[], submission: Submission): Promise<Import | Submitted> {
  const response = await call('imports', { method: 'POST', body: importBody(changes, submission) })
  return await response.json() as Import | Submitted
}

import { buffer } from 'node:stream/consumers'
import type { Submitted } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { jsonWith } from '../../model/json/raw-json.ts'
import type { Signal } from '../../model/requests.ts'
import type { StageRequest } from '../../model/rollout-record.ts'
import { isRejection, RejectedError, type StreamCall } from './call.ts'
import { explainMissingProposals } from './old-node.ts'
import { sendExpected } from './send-expected.ts'

export interface SubmitOptions {
  propose?: true | undefined
  stages?: StageRequest[] | undefined
  /** Uses the stages of the protections. No flag sets it: see `sendWrite`. */
  rollout?: true | undefined
  /** The intended effects on requests. A direct write ignores them. */
  expect?: Signal[] | undefined
  /** The reason. `declareEmergency` adds it to the requests. */
  emergency?: string | undefined
}

export function isSubmission ({ propose, stages, rollout }: SubmitOptions): boolean {
  return propose === true || stages !== undefined || rollout === true
}

/**
 * Sends a write or its dry run, with the members of `SubmitOptions`. Nodes of earlier releases reject
 * unknown members of a body, so they never apply such a write.
 *
 * @param content a JSON object with at least one member
 * @returns the body of the response
 */
export async function postWrite (
  send: StreamCall, path: string, content: string, options: SubmitOptions
): Promise<Buffer> {
  const headers = { 'content-type': 'application/json' }
  if (!isSubmission(options)) return await buffer((await send('POST', path, headers, content)).body)
  const { propose, stages, rollout } = options
  const answer = sendExpected(options.expect, (expect) => send('POST', path, headers, jsonWith(content, {
    propose: JSON.stringify(propose),
    stages: JSON.stringify(stages),
    rollout: JSON.stringify(rollout),
    expect: JSON.stringify(expect),
  })))
  return await buffer((await explainSubmission(answer)).body)
}

/** Explains the errors of a request about a proposal. */
export function explainSubmission<Answer> (answer: Promise<Answer>): Promise<Answer> {
  return answer.catch(explainMissingProposals).catch(explainStages).catch(explainMissingAuth)
}

function explainMissingAuth (error: unknown): never {
  if (!isRejection(error, 'AUTH_NOT_ENABLED')) throw error
  throw new ExplainedError('nothing was proposed, because only authentication can show that ' +
    `a second person approves. ${error.message}`)
}

function explainStages (error: unknown): never {
  if (!(error instanceof RejectedError)) throw error
  const { code, field = '' } = error.problem
  if (!field.startsWith('/stages') || code === 'STAGES_REQUIRED') throw error
  const [, , index] = field.split('/')
  const subject = index === undefined ? '--stages' : `stage ${Number(index) + 1}`
  throw new ExplainedError(error.message.replace(/^.*?\/stages\S*/, subject), 2)
}

/** A submission without changes gets the response of an ordinary write. */
export function isSubmitted (response: object | null): response is Submitted {
  return response !== null && 'needsApproval' in response
}

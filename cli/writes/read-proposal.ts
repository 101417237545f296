import { buffer } from 'node:stream/consumers'
import type { RawJson } from '../../model/json/raw-json.ts'
import type { ProposalDetails } from '../../presentation/responses.ts'
import { openStreamCall } from '../api/call.ts'
import { explainSubmission } from '../api/post-write.ts'
import { parseWithChanges } from './listed-changes.ts'

/** Returns a proposal or a rollout with its exact values, and its JSON text. */
export async function readProposal (
  url: string, id: number
): Promise<{ proposal: ProposalDetails<RawJson>, text: string }> {
  const send = await openStreamCall(url)
  const { body } = await explainSubmission(send('GET', `/proposals/${id}`))
  const text = await buffer(body)
  return { proposal: parseWithChanges(text), text: text.toString() }
}

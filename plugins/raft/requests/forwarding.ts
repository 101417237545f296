import { BinaryReader, BinaryWriter } from '../../../lib/binary.ts'
import { Problem, type ProblemCode, type Problems } from '../../../model/problem.ts'
import { decodeDraft, encodeDraft } from '../../../model/command.ts'
import type { CommandDraft } from '../../../model/types.ts'
import type { Origin } from './consensus.ts'
import type { RequestResult, WaitFor } from '../runtime/request-result.ts'

/** The number that identifies each type of request between nodes. Raft messages are not requests. */
export const methods = {
  propose: 1, snapshotFailed: 2, join: 3, snapshotInstalled: 4, query: 8, checkReachability: 16,
} as const

export interface ForwardedRequest {
  draft: CommandDraft
  waitFor: WaitFor
  origin: Origin | undefined
}

/** Encodes the origin, the command without a timestamp, and `waitFor`. */
export function encodeForwarded ({ draft, origin, waitFor }: ForwardedRequest): Buffer {
  const command = encodeDraft(draft)
  return new BinaryWriter().text(origin?.requestId ?? '').text(origin?.traceparent ?? '').bytes(command)
    .u8(waitFor === 'appended' ? 1 : 0).finish()
}

/** @throws RangeError for invalid bytes */
export function decodeForwarded (bytes: Buffer): ForwardedRequest {
  const from = new BinaryReader(bytes)
  const requestId = from.text()
  const traceparent = from.text() || undefined
  const draft = decodeDraft(from.bytes())
  const waitFor = (['applied', 'appended'] as const)[from.u8()]
  if (waitFor === undefined || !from.done) throw new RangeError('the forwarded request has unknown fields')
  return { draft, waitFor, origin: requestId === '' ? undefined : { requestId, traceparent } }
}

/** `microseconds` contains the duration of each phase on the leader. See `WriteTimer`. */
export type ForwardedResult = RequestResult & { microseconds?: number[] | undefined }

/** Results are JSON, because they are small compared with the requests. */
export function encodeResult (result: ForwardedResult): Buffer {
  if (result.result !== 'refused') return Buffer.from(JSON.stringify(result))
  const { problem: { code, params }, microseconds } = result
  return Buffer.from(JSON.stringify({ result: 'refused', problem: { code, params }, microseconds }))
}

export function decodeResult (bytes: Buffer): ForwardedResult {
  const result = JSON.parse(bytes.toString()) as { microseconds?: number[] } & (
    Exclude<RequestResult, { result: 'refused' }> |
    { result: 'refused', problem: { code: ProblemCode, params: Problems[ProblemCode] } })
  if (result.result !== 'refused') return result
  return { ...result, problem: new Problem(result.problem.code, result.problem.params) }
}

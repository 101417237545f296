import { isUncertain } from '../../../clients/node/src/error.ts'
import type { Undo } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { describeNotes } from '../../../presentation/plan-notes.ts'
import { count } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { RejectedError, type Call } from '../api/call.ts'
import { listViolations } from '../failures/violations.ts'
import { NoExactRevertError, revertWrite } from './revert-write.ts'

/** An atomic write that a command has made. */
export interface Write {
  /** All changes are in this tenant or its descendants. */
  tenant: string
  /** Set if the command concerns only one collection. */
  collection?: string | undefined
  /** The revision before the write. */
  previous: number
  /** The last revision of the write. Equals `previous` if the command changed nothing. */
  revision: number
}

/** Takes back a write that its consumers did not confirm. Returns sentences with the result. */
export async function undoWrite (call: Call, write: Write): Promise<string> {
  const message = `Undo revision ${write.revision}, which a consumer did not apply`
  try {
    return await undoInNode(call, write, message).catch(async (error: unknown) => {
      if (!(error instanceof RejectedError) || error.code !== 'ROUTE_NOT_FOUND') throw error
      return `The write was undone at revision ${await revertWrite(call, write, message)}.`
    })
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    const isRefused = error instanceof RejectedError && !isUncertain(error.cause)
    if (isRefused || error instanceof NoExactRevertError) return `The write was not undone: ${error.message}`
    return `The write may remain, because the undo has no result: ${error.message}\nTo make sure, run: changewell undo ${write.revision}`
  }
}

async function undoInNode (call: Call, { revision }: Write, message: string): Promise<string> {
  const { body: undo } = await call<Undo>('POST', `/changes/${revision}/undo`, { message })
  const result = undo.changes.length === 0
    ? 'Nothing was undone, because an undo would change nothing. The same values may have existed before the write.'
    : `The write was undone at revision ${undo.revision}.`
  return [...warningsOf(undo), result].join('\n')
}

/** Returns the texts that tell people what an undo leaves, and which schemas its values violate. */
export function warningsOf (undo: Undo): string[] {
  const { undone: { events }, violations, truncated } = undo
  const warnings = describeNotes(undo).map(escapeLine)
  if (events > 0) warnings.push(`The write has ${count(events, 'event')}, which no undo takes back.`)
  if (violations.length > 0) warnings.push(`The restored values violate a schema:${listViolations(undo)}`)
  else if (truncated) warnings.push('The restored values could not be checked against their schemas.')
  return warnings
}

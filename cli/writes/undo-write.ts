import { isUncertain } from '../../clients/node/src/error.ts'
import type { Undo } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { describeNewState } from '../../model/plan-note.ts'
import type { Problems } from '../../model/problem.ts'
import type { Violation } from '../../model/schema-violation.ts'
import { hiddenText, isSealed } from '../../model/sealed/format.ts'
import { describeNotes } from '../../presentation/plan-notes.ts'
import { count } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { RejectedError, type Call } from '../api/call.ts'
import { nameOf } from '../api/item.ts'
import { explainMissingUndo, hasPrevious, lacksRoute } from '../api/old-node.ts'
import { listViolations } from '../failures/violations.ts'
import { shellWord } from '../../lib/shell-word.ts'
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

type Conflict = Partial<Problems['UNDO_CONFLICT']>

/** Takes back a write that its consumers did not confirm. Returns sentences with the result. */
export async function undoWrite (call: Call, write: Write): Promise<string> {
  const message = `Undo revision ${write.revision}, which an instance did not apply`
  try {
    return await undoInNode(call, write, message).catch(async (error: unknown) => {
      if (!lacksRoute(error)) throw error
      return `The write was undone at revision ${await revertWrite(call, write, message)}.`
    })
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    const isRefused = error instanceof RejectedError && !isUncertain(error.cause)
    if (isRefused || error instanceof NoExactRevertError) {
      return `The write was not undone: ${error.message}${commandsAfter(error)}`
    }
    return `The write may remain, because the undo has no result: ${error.message}\n` +
      `To make sure, run: changewell undo ${write.revision}`
  }
}

async function undoInNode (call: Call, { revision }: Write, message: string): Promise<string> {
  const { body: undo } = await call<Undo>('POST', `/changes/${revision}/undo`, { message })
  const result = undo.changes.length === 0
    ? 'Nothing was undone, because an undo would change nothing. ' +
      'The same values may have existed before the write.'
    : `The write was undone at revision ${undo.revision}.`
  return [...warningsOf(undo), result].join('\n')
}

/** Explains the errors of a request for an undo. */
export function explainUndo<Answer> (answer: Promise<Answer>): Promise<Answer> {
  return answer.catch(explainMissingUndo).catch(addAdvice)
}

function addAdvice (error: unknown): never {
  if (!(error instanceof RejectedError)) throw error
  error.message = error.message.replace('The field /tenant', '--tenant') + commandsAfter(error)
  throw error
}

/** Returns the lines with the commands for the advice in a refusal. */
function commandsAfter (error: ExplainedError): string {
  if (!(error instanceof RejectedError)) return ''
  if (error.code === 'UNDO_CONFLICT') return commandsForConflict(error.problem as Conflict)
  const { undo } = error.problem as Partial<Problems['FORBIDDEN']>
  const { revision = 0, parts = [], needsProposal } = undo ?? {}
  const flags = needsProposal ? ['--propose'] : []
  const lines = parts.map((part) => (
    commandLine('undo only your part', ['undo', revision, '--tenant', part, ...flags])))
  return lines.join('')
}

function commandsForConflict (conflict: Conflict): string {
  const { tenant, collection, key } = conflict
  const flags = conflict.lacksWrite ? ['--propose'] : []
  const undoLater = commandLine('undo the later write', ['undo', conflict.revision!, ...flags])
  if (key === undefined || !hasPrevious(conflict)) return undoLater
  const names = [nameOf(tenant!, collection!.replaceAll('/', '%2F')), key]
  const options = ['--at', conflict.previous, ...flags]
  const looksLikeOption = names.some((name) => name.startsWith('-'))
  const words = looksLikeOption ? [...options, '--', ...names] : [...names, ...options]
  const discardBoth = commandLine('discard both', ['revert', ...words])
  return conflict.repeatsValue ? discardBoth : undoLater + discardBoth
}

function commandLine (purpose: string, words: Array<string | number>): string {
  const command = words.map(String).map(shellWord).join(' ')
  return `\nTo ${purpose}, run: changewell ${escapeLine(command)}`
}

/** Returns the texts that tell people what an undo leaves, and which schemas its values violate. */
export function warningsOf (undo: Undo): string[] {
  const { undone: { events, isPart }, newState, truncated = false } = undo
  const violations = undo.violations.map((violation) => withoutUnsealedValue(violation, undo))
  const warnings = describeNotes(undo).map(escapeLine)
  if (newState !== undefined) warnings.push(escapeLine(describeNewState(newState)))
  if (isPart) {
    warnings.push('The write has also changed other tenants, which this undo leaves as they are.')
  }
  if (events > 0) {
    warnings.push(`The write has ${count(events, 'event')}, which no undo takes back.`)
  }
  if (violations.length > 0) {
    const list = listViolations({ violations, truncated })
    warnings.push(`The restored values violate a schema:${list}`)
  } else if (truncated) {
    warnings.push('The restored values could not be checked against their schemas.')
  }
  return warnings
}

/** The value that replaces a sealed one is a secret. The rule `x-sealed` never quotes a value. */
function withoutUnsealedValue (violation: Violation, { changes }: Undo): Violation {
  const { tenant, collection, key, rule } = violation
  const change = changes.find((each) => (
    each.tenant === tenant && each.collection === collection && each.key === key))
  const before = change?.before ?? null
  const json = before instanceof RawJson ? before.bytes : JSON.stringify(before)
  const quotesSecret = isSealed(json) && rule !== 'x-sealed'
  return quotesSecret ? { ...violation, excerpt: hiddenText } : violation
}

/* Reads the headers that give the reason for a write. */
import { isUtf8 } from 'node:buffer'
import { validateMessage } from '../../model/names.ts'
import { invalidField } from '../../model/problem.ts'
import { guardLimits } from '../../model/protection.ts'
import { checkFault } from '../http/checks.ts'
import type { WriteSender } from './write-request.ts'

export const emergencyHeader = 'changewell-emergency'

/**
 * Returns the message for the operations that have none of their own, or null.
 *
 * @throws Problem INVALID_FIELD
 */
export function messageOf (request: WriteSender): string | null {
  return textOf(request, 'changewell-message')
}

/**
 * Returns the reason for an emergency write, or null for any other write.
 *
 * @throws Problem INVALID_FIELD
 */
export function emergencyOf (request: WriteSender): string | null {
  const reason = textOf(request, emergencyHeader)
  if (reason === null) return null
  const { reasonCharacters } = guardLimits
  const isValid = reason.trim() !== '' && [...reason].length <= reasonCharacters
  if (isValid) return reason
  throw invalidField(emergencyHeader, `must be a reason of 1 to ${reasonCharacters} characters`)
}

/** Node.js decodes headers as Latin-1, but clients such as curl send UTF-8. */
function textOf ({ headers }: WriteSender, name: string): string | null {
  const header = headers[name]
  if (typeof header !== 'string') return null
  const bytes = Buffer.from(header, 'latin1')
  const text = isUtf8(bytes) ? bytes.toString() : header
  checkFault(validateMessage(text), name)
  return text
}

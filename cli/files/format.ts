import { compactJson, splitMembers } from '../../model/json/envelope.ts'
import { Problem } from '../../model/problem.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { bytesMax, convert } from '../../formats/config/parse/convert.ts'
import type { Selection } from '../../formats/config/parse/documents.ts'
import type { Format } from '../../formats/config/parse/format.ts'
import { lineOf } from '../../formats/config/parse/line-error.ts'
import { keysMax, memoryBytes } from './available-memory.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { withInvisibleHint } from '../../formats/config/parse/invisible.ts'

export { extensions, formatOf } from '../../formats/config/parse/format.ts'

export interface ParseOptions {
  /** The documents to read, if the file has several. */
  documents?: Selection | undefined
  /** Receives each warning. The default is `printWarning`. */
  warn?: (warning: string) => void
  /** True if no error or warning may quote the content. */
  hasSecrets?: boolean
}

/**
 * Converts the content of a file to JSON text without white space. Numbers keep all digits.
 *
 * @param path the file, for messages
 * @throws ExplainedError
 */
export function toJson (content: Buffer, format: Format, path: string, options: ParseOptions = {}): Promise<Buffer> {
  return parse(content, format, path, options, compactJson)
}

/**
 * Converts the content of a file to the names and the JSON texts of its members. Returns null if the file does not
 * contain an object. Parameters and errors are as for `toJson`.
 */
export async function toMembers (
  content: Buffer, format: Format, path: string, options: ParseOptions
): Promise<Map<string, Buffer> | null> {
  const members = await parse(content, format, path, options, (json) => splitMembers(json, keysMax))
  if (members === null || members.size <= keysMax) return members
  throw new ExplainedError(`${path} has too many keys for the available memory. Split the file.`)
}

async function parse<Result> (
  content: Buffer, format: Format, path: string, { documents, warn = printWarning, hasSecrets }: ParseOptions,
  scan: (json: Buffer) => Result
): Promise<Result> {
  if (format === 'json') {
    // Plain JSON needs no conversion, and so has no size limit. For other content, `scan` fails or finds no object.
    try {
      const result = scan(content)
      if (result !== null) return result
    } catch (error) {
      if (!(error instanceof Problem) || content.length > bytesMax.json) throw explained(error, content, format, path)
    }
  }
  // The messages for the other formats contain only names.
  const hides = (message: string): boolean => (
    format !== 'env' && format !== 'properties' && (hasSecrets === true || isNearSecret(content, lineIn(message, path))))
  const { json, warnings } = await convert(content, format, path, { documents, memoryBytes }).catch((error: Error) => {
    throw hides(error.message) ? new ExplainedError(withoutContent(error.message, path, `invalid ${format.toUpperCase()}`)) : error
  })
  for (const warning of warnings) warn(hides(warning) ? withoutContent(warning, path, 'ambiguous text') : warning)
  const bytes = Buffer.from(json)
  try {
    return scan(bytes)
  } catch (error) {
    throw explained(error, bytes, format, path)
  }
}

function lineIn (message: string, path: string): string | undefined {
  return /(?:^:| at line )(\d+)/.exec(message.slice(path.length))?.[1]
}

/** A message can quote its line and the previous one. */
function isNearSecret (content: Buffer, line = '0'): boolean {
  return content.toString().split('\n', Number(line)).slice(-2).some((text) => {
    const [, name = '', value = text] = /^[\s"'-]*(\w[\w.-]*)["']?\s*[:=](.*)/.exec(text.slice(0, 1000)) ?? []
    return looksSecret(name, JSON.stringify(value.trim()))
  })
}

/** Keeps only the position of a message, unless it is about the whole file or its encoding. */
function withoutContent (message: string, path: string, fact: string): string {
  const rest = message.slice(path.length)
  if (/^( |(:\d+)?: the (file has|character in column) |: \d+ more warnings)/.test(rest)) return message
  const line = lineIn(message, path)
  return `${path}${line === undefined ? '' : `:${line}`}: ${fact}. Check the syntax, and write the value in quotes. ` +
    'The details are hidden, because they can contain a secret.'
}

/** Adds the file and the line to an error of the JSON scanner. */
function explained (error: unknown, json: Buffer, format: Format, path: string): unknown {
  if (!(error instanceof Problem)) return error
  const { reason, offset = 0 } = (error as Problem<'INVALID_JSON'>).params
  if (format !== 'json') return new ExplainedError(`${path}: ${reason}`)
  const line = lineOf(json.toString('latin1', 0, offset), offset)
  const message = `${path}:${line}: invalid JSON: ${reason.replace('the body', 'the file')}`
  // A UTF-8 character has at most four bytes.
  return new ExplainedError(withInvisibleHint(message, json.toString('utf8', offset, offset + 4), 0))
}

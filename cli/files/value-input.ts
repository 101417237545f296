import { isUtf8 } from 'node:buffer'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { stdin } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { extensions } from '../../formats/config/parse/format.ts'
import { assertNoPlaceholder } from '../../formats/config/parse/placeholder.ts'
import { compactJson } from '../../model/json/envelope.ts'
import { valueOfText } from '../../model/json/text-value.ts'
import { Problem } from '../../model/problem.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { throwPathFailure } from '../failures/path-failure.ts'
import { formatOf, toJson } from './format.ts'
import { shellWord } from '../../lib/shell-word.ts'

/** Where a command reads a value. Exactly one of `argument` and `file` is set. `-` means standard input. */
export interface ValueInput {
  argument: string | undefined
  file: string | undefined
  /** The key that gets the value. An error does not repeat a value that looks like a secret. */
  key?: string
}

/**
 * Returns JSON without white space between tokens. A file can also have another format of `import`.
 *
 * @param noun what the JSON is, for errors
 */
export async function readJson ({ argument, file, key = '' }: ValueInput, noun: 'value' | 'patch' | 'schema' | 'secret'): Promise<Buffer> {
  const options = { hasSecrets: noun === 'secret' }
  if (argument === '-' || file === '-') return toJson(await buffer(stdin), 'json', 'standard input', options)
  if (file === undefined && formatOf(argument!) !== null && existsSync(argument!)) {
    throw new ExplainedError(`the ${noun} must be JSON. To read it from the file ${argument}, add --file.`, 2)
  }
  if (file === undefined) return parseArgument(await checked(argument!), noun, key)
  const format = formatOf(file)
  if (format === null) {
    const alternative = noun === 'value' || noun === 'secret' ? ' To store the file as a text, add --text.' : ''
    throw new ExplainedError(`${file} has an unknown format. Choose a ${extensions} file.${alternative}`, 2)
  }
  return toJson(await readInput(file), format, file, options)
}

/** Returns the JSON string with exactly the bytes of the input. */
export async function readText ({ argument, file }: ValueInput): Promise<Buffer> {
  if (argument === '-' || file === '-') return textToJson(await buffer(stdin), 'standard input')
  if (file === undefined) return valueOfText(Buffer.from(await checked(argument!)))
  const content = await readInput(file)
  assertNoPlaceholder(content, file)
  return textToJson(content, file)
}

/** @param name the source of the text, for errors */
export async function textToJson (text: Buffer, name: string): Promise<Buffer> {
  return valueOfText(text).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error
    const { line, offset } = (error as Problem<'INVALID_TEXT'>).params
    throw new ExplainedError(`${name}:${line}: byte ${offset} is not valid UTF-8. Convert the text to UTF-8, or encode binary data with Base64.`)
  })
}

/** @param path a file, or - for standard input */
export function readInput (path: string): Promise<Buffer> {
  return (path === '-' ? buffer(stdin) : readFile(path)).catch(throwPathFailure(path))
}

/** Node.js replaces invalid bytes in arguments with U+FFFD. Only Linux shows the original bytes. */
async function checked (argument: string): Promise<string> {
  if (!argument.includes('\ufffd') || await readFile('/proc/self/cmdline').then(isUtf8, () => true)) return argument
  throw new ExplainedError(`character ${argument.indexOf('\ufffd') + 1} of the argument is not valid UTF-8. Set the terminal to UTF-8.`, 2)
}

function parseArgument (text: string, noun: string, key: string): Buffer {
  try {
    return compactJson(Buffer.from(text))
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    const { reason } = (error as Problem<'INVALID_JSON'>).params
    const quoted = JSON.stringify(text)
    const advice = looksSecret(key, quoted) ? 'or use --seal for a secret.' : `or write it in double quotes: ${shellWord(quoted)}`
    const fix = noun !== 'value' || /^\s*["[{]/.test(text)
      ? 'Enclose the JSON in single quotes, such as \'{"retries":3}\'.'
      : `If the value is a text, add --text, ${advice}`
    throw new ExplainedError(`the ${noun} is not valid JSON: ${reason}. ${fix}`, 2)
  }
}

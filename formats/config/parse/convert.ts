import { ExplainedError } from '../../../lib/explained-error.ts'
import { decodeText, encodingOf } from './decode-text.ts'
import { selectDocuments, type Document, type Selection } from './documents.ts'
import { parseEnv } from './env.ts'
import type { Format } from './format.ts'
import { withInvisibleHint } from './invisible.ts'
import { LineError, lineOf, type Warn } from './line-error.ts'
import { fitsMemory } from './memory.ts'
import { assertNoPlaceholder } from './placeholder.ts'
import { jsonOf } from './tree.ts'

const MiB = 2 ** 20

/** Maximum size of a file. */
export const bytesMax = {
  json: 16 * MiB, yaml: 64 * MiB, toml: 4 * MiB, properties: 16 * MiB, env: 64 * MiB, text: 64 * MiB,
}

/** Number of warnings that are listed for one file. */
const warningsMax = 10

export interface Converted {
  /** JSON text. For the format `json`, the text has white space, and the caller must check its syntax. */
  json: string
  /** Each warning starts with the name of the file. */
  warnings: string[]
}

interface Options {
  /** The documents to read, if the file has several. */
  documents?: Selection | undefined
  /** The memory that the parser can use. The default is the heap of a browser. */
  memoryBytes?: number
}

/**
 * Converts the content of a file to JSON text. Numbers keep all digits.
 *
 * @param name the file, for messages
 * @throws ExplainedError
 */
export async function convert (
  content: Uint8Array, format: Format, name: string, options: Options = {}
): Promise<Converted> {
  assertNoPlaceholder(content, name)
  checkSize(content, format, name)
  let text: string
  try {
    text = decodeText(content, name)
  } catch (error) {
    // Invalid characters in comments do not change a value.
    const replaced = new TextDecoder(encodingOf(content)).decode(content)
    const converted = await convertText(replaced, format, name, options).catch(() => null)
    if (converted === null || converted.json.includes('\ufffd') || content.subarray(0, 4).includes(0)) throw error
    return { json: converted.json, warnings: [(error as Error).message, ...converted.warnings] }
  }
  return convertText(text, format, name, options)
}

/** @throws ExplainedError if a file is too large to be converted */
export function checkSize ({ length }: { length: number }, format: Format | 'text', name: string): void {
  if (length > bytesMax[format]) throw new ExplainedError(`${name} is larger than ${bytesMax[format] / MiB} MiB. Split the file, or use plain JSON.`)
}

async function convertText (
  original: string, format: Format, name: string, { documents, memoryBytes = 4096 * MiB }: Options
): Promise<Converted> {
  if (!await fitsMemory(original, format, memoryBytes)) {
    throw new ExplainedError(`${name}: the file has too many values for the available memory. Split the file, or use plain JSON.`)
  }
  // A quoted value of an .env file can contain CR, unless CR is the line end of the file.
  const text = original.replace(format === 'env' && original.includes('\n') ? /\r\n/g : /\r\n?/g, '\n')
  const warnings: string[] = []
  let count = 0
  const warn: Warn = (message, offset) => {
    if (++count <= warningsMax) warnings.push(`${name}:${lineOf(text, offset)}: ${message}`)
  }
  try {
    const json = await parse(text, format, { documents, memoryBytes }, warn)
    if (count > warningsMax) warnings.push(`${name}: ${count - warningsMax} more warnings`)
    return { json, warnings }
  } catch (error) {
    if (error instanceof LineError) {
      throw new ExplainedError(`${name}:${lineOf(text, error.offset)}: ${withInvisibleHint(error.message, text, error.offset)}`)
    }
    if (error instanceof RangeError) {
      throw new ExplainedError(`${name} has too many nested levels${format === 'yaml' ? '' : ', or a text that is too long for its format'}.`)
    }
    // Errors of the YAML library have a position.
    const { message, pos } = error as Error & { pos?: [number, number] }
    const reason = message.trimEnd()
    throw new ExplainedError(`${name}: ${pos === undefined ? reason : withInvisibleHint(reason, text, pos[0])}`)
  }
}

/** Each library is loaded only for its format, to keep other commands fast. */
async function parse (text: string, format: Format, options: Required<Options>, warn: Warn): Promise<string> {
  const select = (documents: Document[]): string => jsonOf(selectDocuments(text, documents, options.documents, warn))
  switch (format) {
    case 'env': return parseEnv(text, warn)
    case 'json': return /\/[/*]|,\s*[\]}]/.test(text) ? (await import('./json-comments.ts')).removeComments(text) : text
    case 'toml': return jsonOf((await import('./toml.ts')).parseToml(text))
    case 'yaml': return select((await import('./yaml.ts')).parseYaml(text, warn, options.memoryBytes))
    case 'properties': return select((await import('./properties.ts')).parseProperties(text, warn))
  }
}

/** Files with all values of a collection, in the formats and with the rules of `changewell import` and `export`. */
import { convert } from '../../formats/config/parse/convert.ts'
import type { Selection } from '../../formats/config/parse/documents.ts'
import { flatten } from '../../formats/config/parse/dotted-keys.ts'
import { extensions, formatOf, type Format } from '../../formats/config/parse/format.ts'
import { jsonOf, treeOf } from '../../formats/config/parse/tree.ts'
import { renderFile } from '../../formats/config/render/render.ts'
import { compactJson, membersOf } from '../../model/json/json-text.ts'
import type { StoredKey } from '../api/keys.ts'

export interface ReadOptions {
  /** The documents to merge, if the file has several */
  documents: Selection | undefined
  /** Makes a dotted key from each nested field. */
  isFlat: boolean
}

/**
 * Returns the JSON texts in a file by key, and warnings about places that other programs read differently.
 *
 * @throws Error with the name of the file, and the line if it is known
 */
export async function readValues (
  name: string, bytes: Uint8Array, { documents, isFlat }: ReadOptions
): Promise<{ values: Map<string, string>, warnings: string[] }> {
  const format = formatOf(name)
  if (format === null) throw new Error(`${name} has an unknown format. Choose a ${extensions} file.`)
  const { json, warnings } = await convert(bytes, format, name, { documents })
  await checkSyntax(json, name)
  try {
    const values = membersOf(compactJson(json))
    if (!isFlat) return { values, warnings }
    const flat = flatten(new Map([...values].map(([key, data]) => [key, treeOf(data)])))
    return { values: new Map([...flat].map(([key, tree]) => [key, jsonOf(tree)])), warnings }
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).message}`)
  }
}

async function checkSyntax (json: string, name: string): Promise<void> {
  try {
    JSON.parse(json)
  } catch (error) {
    // Browsers often omit the position.
    const { parse } = await import('@humanwhocodes/momoa')
    let { line, message }: Error & { line?: number } = error as Error
    try {
      parse(json)
    } catch (located) {
      ({ line, message } = located as Error & { line?: number })
    }
    throw new Error(`${name}${line === undefined ? '' : `:${line}`}: invalid JSON: ${message}`)
  }
}

/**
 * Returns the content of a file, and warnings about values that other programs read differently.
 *
 * @param nest makes nested objects from dotted keys
 * @throws Error if the format cannot represent a key or a value exactly
 */
export async function renderValues (
  keys: StoredKey[], format: Format, nest: boolean
): Promise<{ content: Blob, warnings: string[] }> {
  const [parts, warnings]: [string[], string[]] = [[], []]
  const warn = (warning: string): void => { warnings.push(warning) }
  for await (const part of renderFile(keys, format, { nest, warn })) parts.push(part)
  // Without a type, some browsers add `.txt` to the name of the file.
  return { content: new Blob(parts, { type: 'application/octet-stream' }), warnings }
}

import { buffer } from 'node:stream/consumers'
import { RawJson } from '../../model/json/raw-json.ts'
import { parseEnvelope } from '../../model/json/envelope.ts'
import { RejectedError, type StreamCall } from './call.ts'

/**
 * Reads JSON from a node. Each value in a member `data` is a RawJson with the original text, because JavaScript numbers
 * lose digits.
 */
export async function readJson<Body> (send: StreamCall, path: string): Promise<Body> {
  const { body } = await send('GET', path)
  return parseEnvelope(await buffer(body), Infinity) as Body
}

/** Serializes an object. Its members can be of type RawJson. */
export function toJsonText (object: object): string {
  const members = Object.entries(object).filter(([, value]) => value !== undefined).map(([name, value]) => (
    `${JSON.stringify(name)}:${value instanceof RawJson ? value.bytes.toString() : JSON.stringify(value)}`))
  return `{${members.join()}}`
}

/** Number of items on a page. */
const limit = 1000

/**
 * Reads all pages of a list.
 *
 * @param path path of the list. The last part of the path is also the name of the response field with the list.
 */
export async function * readList<Item> (
  send: StreamCall, path: string, query: Record<string, string> = {}
): AsyncGenerator<Item> {
  const name = path.slice(path.lastIndexOf('/') + 1)
  const parameters = new URLSearchParams({ limit: String(limit), ...query })
  for (;;) {
    let page: Record<string, Item[]> & { next: string | null }
    try {
      page = await readJson(send, `${path}?${parameters}`)
    } catch (error) {
      if (!(error instanceof RejectedError) || error.code !== 'INVALID_FIELD' || !parameters.has('limit')) throw error
      // The node rejects pages of this size. The next request uses the default size of the node.
      parameters.delete('limit')
      continue
    }
    yield * page[name]!
    if (page.next === null) return
    parameters.set('after', page.next)
  }
}

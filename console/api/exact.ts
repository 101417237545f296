import { endOf } from '../../model/json/json-text.ts'
import { call, type CallOptions } from './call.ts'

/** Parses a response. Its stored values stay JSON text, because JavaScript numbers can lose digits. */
export function parseExact<Body> (json: string): Body {
  // No string contains such a name, because its quotation marks are escaped.
  const names = /[{,]"(data|before|inherited|schema)":/g
  let quoted = ''
  let copied = 0
  while (names.test(json)) {
    const start = names.lastIndex
    const end = endOf(json, start)
    quoted += json.slice(copied, start) + JSON.stringify(json.slice(start, end))
    copied = names.lastIndex = end
  }
  return JSON.parse(quoted + json.slice(copied)) as Body
}

/** Sends a request, and parses the response with `parseExact`. */
export async function callExact<Body> (url: string, options: CallOptions): Promise<Body> {
  return parseExact(await (await call(url, options)).text())
}

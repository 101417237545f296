import { requestIdSource } from '../trace.ts'

/** The head of an accepted request, with gaps for the path and for the values of two headers. It includes the query. */
export interface Template {
  /** The text before the path. */
  start: string
  gaps: Array<{ name: keyof typeof patterns, followedBy: string }>
}

export interface Match {
  /** Still percent-encoded. Has no query string. */
  path: string
  /** The value of `X-Request-Id`, if the request has this header. */
  id: string | undefined
  body: Buffer
}

const patterns = {
  path: /\/[\w\-.~%/:@=+,]*/y,
  'content-length': /0|[1-9]\d{0,5}/y,
  'x-request-id': new RegExp(requestIdSource, 'y'),
}

const variableHeader = /(\n(content-length|x-request-id): *)[^\r]*/i

/**
 * Returns null if a header appears twice, because Node.js would combine its values.
 *
 * @param head lines of printable ASCII characters, each followed by CR LF
 */
export function templateOf (head: string): Template | null {
  const [, start = '', rest = ''] = /^(\S+ )[^\s?]+(.*)$/s.exec(head)!
  const [first = '', ...parts] = rest.split(variableHeader)
  const gaps: Template['gaps'] = [{ name: 'path', followedBy: first }]
  for (let at = 0; at < parts.length; at += 3) {
    const name = parts[at + 1]!.toLowerCase() as keyof typeof patterns
    if (gaps.some((gap) => gap.name === name)) return null
    gaps.at(-1)!.followedBy += parts[at]
    gaps.push({ name, followedBy: parts[at + 2]! })
  }
  return { start, gaps }
}

const noBody = Buffer.alloc(0)

/**
 * Returns null unless the chunk is exactly one request that matches the template.
 *
 * @param text the start of the chunk
 */
export function match ({ start, gaps }: Template, text: string, chunk: Buffer): Match | null {
  if (!text.startsWith(start)) return null
  const found: Match = { path: '', id: undefined, body: noBody }
  let [at, length] = [start.length, 0]
  for (const { name, followedBy } of gaps) {
    const pattern = patterns[name]
    pattern.lastIndex = at
    if (!pattern.test(text)) return null
    const end = pattern.lastIndex
    const value = text.slice(at, end)
    at = end + followedBy.length
    if (text.slice(end, at) !== followedBy) return null
    if (name === 'path') found.path = value
    else if (name === 'x-request-id') found.id = value
    else length = Number(value)
  }
  if (at + length !== chunk.length) return null
  if (length > 0) found.body = chunk.subarray(at)
  return found
}

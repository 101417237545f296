import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { EnvelopeParser, parseEnvelope } from '../../model/json/envelope.ts'
import { Problem } from '../../model/problem.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import fc, { holds } from '../support/fast-check.ts'
import { damaged, spelling } from './arbitraries.ts'

const depthMax = 50

/** Reasons why parseEnvelope rejects JSON that JSON.parse accepts. Other tests cover the nesting limit. */
const stricter = [/^duplicate member ".*"$/s, /^unpaired surrogate escape$/]

t.test('returns data without white space between tokens', async (t) => {
  await holds(t, fc.property(spelling, spelling, fc.boolean(), ({ spaced, compact }, other, inBatch) => {
    const change = `{ "key" : "k", "data" : ${spaced} , "tags":["a"]}`
    const body = Buffer.from(inBatch ? `{"then":[ ${change}, {"data":${other.spaced}}] }` : change)
    const parsed = parseEnvelope(body, depthMax) as any
    const { data } = inBatch ? parsed.then[0] : parsed
    const second = inBatch ? parsed.then[1].data.bytes.toString() : other.compact
    return data instanceof RawJson && data.bytes.toString() === compact && second === other.compact
  }), { numRuns: 1000 })
})

t.test('reads the usual members of a change like any other members', async (t) => {
  const name = fc.constantFrom('tenant', 'collection', 'key', 'data', 'type', 'idempotencyKey', 'tags', 'keys')
  const members = fc.array(fc.tuple(name, spelling), { maxLength: 5 })
  await holds(t, fc.property(members, fc.constantFrom('%', '{"changes":[%]}', '[%]', '{"a":{"b":%}}'), (list, frame) => {
    const parse = (colon: string): unknown => {
      const object = `{${list.map(([name, { spaced }]) => `"${name}"${colon}${spaced}`).join()}}`
      try {
        return parseEnvelope(Buffer.from(frame.replace('%', () => object)), depthMax)
      } catch (error) {
        return (error as Problem<'INVALID_JSON'>).params.reason
      }
    }
    // A space before the colon prevents the shortcut.
    return isDeepStrictEqual(parse(':'), parse(' :'))
  }), { numRuns: 3000 })
})

t.test('has the same result or error in steps of any size', async (t) => {
  const frame = fc.constantFrom('%', '{"data":%}', '{"key":"k","data": % ,"type":"put"}', '{"changes":[{"data":%},{"a":1,"data":%}]}')
  const outcomeOf = (parse: () => unknown): unknown => {
    try {
      return parse()
    } catch (error) {
      return (error as Problem).params
    }
  }
  const texts = fc.oneof(spelling.map(({ spaced }) => spaced), damaged)
  await holds(t, fc.property(texts, frame, fc.integer({ min: 1, max: 9 }), (text, frame, bytes) => {
    const body = Buffer.from(frame.replaceAll('%', () => text))
    return isDeepStrictEqual(outcomeOf(() => parseEnvelope(body, depthMax)), outcomeOf(() => {
      const parser = new EnvelopeParser(body, { depthMax, valuesMax: 1e6, membersMax: 1e6, stringBytesMax: 1e6 })
      while (!parser.advance(bytes));
      return parser.value
    }))
  }), { numRuns: 3000 })
})

t.test('reports the offset of invalid UTF-8 in a long body', async (t) => {
  for (let offset = 8185; offset < 8200; offset++) {
    const body = Buffer.concat([Buffer.from(`"${'a'.repeat((offset - 1) % 4)}${'😀'.repeat((offset - 1) / 4)}`), Buffer.of(0x80, 0x22)])
    t.throws(() => parseEnvelope(body, depthMax), new Problem('INVALID_JSON', { reason: 'the body is not valid UTF-8', offset }))
  }
})

t.test('does not copy compact data that is nearly as long as the body', async (t) => {
  await holds(t, fc.property(spelling, ({ compact }) => {
    const body = Buffer.from(`{"data":${compact}}`)
    const { data } = parseEnvelope(body, depthMax) as { data: RawJson }
    return data.bytes.buffer === body.buffer
  }))
})

t.test('reads the same values as JSON.parse, unless a stricter rule applies', async (t) => {
  await holds(t, fc.property(spelling, ({ spaced }) => agrees(spaced)), { numRuns: 1000 })
})

t.test('rejects the same damaged JSON as JSON.parse, unless a stricter rule applies', async (t) => {
  await holds(t, fc.property(damaged, agrees), { numRuns: 1500 })
})

t.test('rejects the same random text as JSON.parse', async (t) => {
  await holds(t, fc.property(fc.string({ unit: 'binary' }), agrees))
})

t.test('rejects invalid data if and only if JSON.parse does', async (t) => {
  await holds(t, fc.property(damaged, text => {
    const body = `{"data":${text}}`
    const refusal = refusalOf(body)
    if (refusal === null) return isJson(body)
    // The damaged text can contain more than the value of `data`, for example a second member. The parser is stricter
    // than JSON.parse for this part of the text.
    return !isJson(body) || (!isJson(text) && isOurs(refusal))
  }), { numRuns: 1500 })
})

t.test('throws only INVALID_JSON for random bytes', async (t) => {
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 64 }),
    fc.tuple(spelling, fc.nat(), fc.nat({ max: 255 })).map(([{ spaced }, place, byte]) => {
      const body = Buffer.from(`{"data":${spaced},"then":[{"data":${spaced}}]}`)
      body[place % body.length] = byte
      return body
    })
  )
  await holds(t, fc.property(bytes, body => {
    const refusal = refusalOf(Buffer.from(body))
    return refusal === null || refusal.length > 0
  }), { numRuns: 1500 })
})

function agrees (text: string): boolean {
  const body = Buffer.from(text)
  // UTF-8 cannot encode an unpaired surrogate, so the body contains U+FFFD instead. JSON.parse gets the same text.
  const encoded = body.toString()
  const refusal = refusalOf(body)
  if (refusal !== null) return !isJson(encoded) || isOurs(refusal)
  return isJson(encoded) && isDeepStrictEqual(plain(parseEnvelope(body, depthMax)), JSON.parse(encoded))
}

function isOurs (refusal: string): boolean {
  return stricter.some(reason => reason.test(refusal))
}

/** Returns the reason for the rejection, or null. */
function refusalOf (body: Buffer | string): string | null {
  try {
    parseEnvelope(Buffer.from(body), depthMax)
    return null
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== 'INVALID_JSON') throw error
    const { reason, offset } = error.params as { reason: string, offset: number }
    if (!(offset >= 0 && offset <= Buffer.byteLength(body))) throw new Error(`offset ${offset} is not in the body`)
    return reason
  }
}

function isJson (text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Returns a copy of the value in which each RawJson is replaced by its parsed value. */
function plain (value: unknown): unknown {
  if (value instanceof RawJson) return JSON.parse(value.bytes.toString())
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, plain(member)]))
}

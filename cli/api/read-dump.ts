import type { CollectionUpdate } from '../../model/collection-update.ts'
import { parseEnvelope, splitMembers } from '../../model/json/envelope.ts'
import { LineSplitter } from '../../lib/line-splitter.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { Problem } from '../../model/problem.ts'
import { dumpVersion } from '../../formats/backup/header.ts'
import { checksumText, crc32c } from '../../lib/crc32c.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Item, Value } from './item.ts'

/** One line of a dump: an object with one member. */
export interface DumpLine {
  /** Starts at 1. */
  number: number
  kind: 'dump' | 'tenant' | 'collection' | 'entry'
  /** JSON text of the member. */
  content: Buffer
}

const lineStart = /^\s*\{\s*"(dump|tenant|collection|entry|end)"\s*:/
const lineStartBytesMax = 64

/**
 * Splits a dump into its lines and verifies it. Also accepts lines without the header line and the end line, so that
 * people can select and edit the lines of a dump.
 *
 * @param name the file or URL, for errors
 * @throws ExplainedError if the dump is incomplete or damaged, which may be known only after its last line
 */
export async function * readDumpLines (chunks: AsyncIterable<Buffer>, name: string): AsyncGenerator<DumpLine> {
  const splitter = new LineSplitter(Infinity)
  let hasHeader = false
  let hasEnd = false
  let number = 0
  let checksum = 0
  function parse (line: Buffer): DumpLine | null {
    if (line.every((byte) => byte === space || byte === tab)) return null
    if (hasEnd) throw new ExplainedError(`${name} has more than one dump. Load each dump separately.`)
    const [start, kind] = lineStart.exec(line.toString('latin1', 0, lineStartBytesMax)) ?? []
    if (start === undefined) throw new ExplainedError(`${name}:${number + 1} is not a line of a dump. Correct or delete the line.`)
    const content = line.subarray(start.length, line.lastIndexOf('}'))
    if (kind === 'end') {
      checkEnd(content, number, checksum, name)
      hasEnd = true
      return null
    }
    if (kind === 'dump') {
      checkVersion(content, name)
      hasHeader = true
    }
    number++
    checksum = crc32c(lineFeed, crc32c(line, checksum))
    return { number, kind: kind as DumpLine['kind'], content }
  }
  for await (const chunk of chunks) {
    for (const line of splitter.push(withLineFeeds(chunk))) {
      const parsed = parse(line!)
      if (parsed !== null) yield parsed
    }
  }
  const last = splitter.end()!
  // A dump with a header can end only with its end line.
  if (!hasHeader || /^\{"end":.*\}\}$/.test(last.toString())) {
    const parsed = parse(last)
    if (parsed !== null) yield parsed
  }
  if (hasHeader && !hasEnd) throw new ExplainedError(`${name} is incomplete: it ends after line ${number}. Create the dump again.`)
}

const lineFeed = Buffer.from('\n')
const carriageReturn = 0x0d
const space = 0x20
const tab = 0x09

/** Editors can change the line ends to CRLF or CR. The JSON of a dump contains no other CR. */
function withLineFeeds (chunk: Buffer): Buffer {
  return chunk.includes(carriageReturn) ? Buffer.from(chunk.toString('latin1').replaceAll('\r', '\n'), 'latin1') : chunk
}

/** @throws ExplainedError if the JSON is invalid */
function fieldsOf (content: Buffer, place: string): Record<string, unknown> {
  try {
    return Object(parseEnvelope(content, Infinity)) as Record<string, unknown>
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    throw new ExplainedError(`${place}: invalid JSON: ${(error as Problem<'INVALID_JSON'>).params.reason}`)
  }
}

function checkVersion (content: Buffer, name: string): void {
  const { version } = fieldsOf(content, name) as { version: number }
  if (version <= dumpVersion) return
  throw new ExplainedError(`${name} has format ${version}, but this release supports only format ${dumpVersion}. Use a later release.`)
}

function checkEnd (content: Buffer, count: number, checksum: number, name: string): void {
  const end = fieldsOf(content, `${name}:${count + 1}`)
  if (end.lines === count && end.crc32c === checksumText(checksum)) return
  throw new ExplainedError(`${name} is damaged or was edited: its checksum is wrong. To load an edited dump, delete its first and last line.`)
}

/** Reads the tenants, collections and values of a dump. Has the same parameters and errors as `readDumpLines`. */
export async function * readDump (chunks: AsyncIterable<Buffer>, name: string): AsyncGenerator<Item> {
  for await (const line of readDumpLines(chunks, name)) {
    if (line.kind !== 'dump') yield toItem(line, name)
  }
}

function toItem ({ number, kind, content }: DumpLine, name: string): Item {
  const place = `${name}:${number}`
  const fields = fieldsOf(content, place)
  function textOf (field: string): string {
    const text = fields[field]
    if (typeof text === 'string') return text
    throw new ExplainedError(`${place}: the field "${field}" is missing or not a string. Correct or delete the line.`)
  }
  if (kind === 'tenant') return { place, tenant: textOf('name'), ...fields.ring === true && { ring: true } }
  if (kind === 'collection') {
    const item = { place, tenant: textOf('tenant'), collection: textOf('name'), updates: updatesOf(content, place) }
    return fields.changedOnly === true ? { ...item, isChangedOnly: true } : item
  }
  const { data, revision, from, ttlSeconds, previousJson, lease } = fields as Partial<Omit<Value, 'data'> & { data: RawJson }>
  if (data === undefined) throw new ExplainedError(`${place}: the field "data" is missing. Correct or delete the line.`)
  const value: Value = { key: textOf('key'), data: data.bytes, ...(revision === undefined ? {} : { revision }) }
  if (from !== undefined && from !== fields.tenant) value.from = from
  if (ttlSeconds !== undefined) value.ttlSeconds = ttlSeconds
  if (typeof previousJson === 'string') value.previousJson = previousJson
  if (lease !== undefined) value.lease = lease
  return { place, tenant: textOf('tenant'), collection: textOf('collection'), value }
}

/** Reads the schemas and the sharing from the line of a collection. The schemas keep their text. */
function updatesOf (content: Buffer, place: string): CollectionUpdate[] {
  const members = splitMembers(content)!
  const schemas = splitMembers(members.get('schemas') ?? Buffer.from('{}'))
  if (schemas === null) throw new ExplainedError(`${place}: the field "schemas" is not an object. Correct or delete the field.`)
  const updates = [...schemas].map(([pattern, schema]) => ({ pattern, schema: schema.toString() }))
  return members.get('shared')?.toString() === 'true' ? [...updates, { shared: true }] : updates
}

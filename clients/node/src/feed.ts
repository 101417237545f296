import type { IncomingMessage } from 'node:http'
import type { Tenant } from './copy.ts'
import { decodeText, type TextSlice } from './entry.ts'
import { ChangewellError, closedConnection } from './error.ts'
import { lineFeed, linesOf } from './http.ts'
import { TimeSlice } from './time-slice.ts'
import { Update, type ChangeHead } from './update.ts'

export interface Progress {
  /** All changes since the last progress. */
  update: Update
  revision: number
  /** False if the node has older changes that it has not sent yet. The update is then empty. */
  atEnd: boolean
}

const closingBrace = 0x7d
/** A put without `data` stores null. */
const nullText: TextSlice = { bytes: Buffer.from('null'), start: 0, end: 4 }
const dataMember = Buffer.from(',"data":')

/**
 * Yields the changes of a stream whenever they are complete.
 *
 * @param tenant the tenant, if the stream contains a complete copy
 * @throws ChangewellError when the stream ends
 * @throws SyntaxError if a line is damaged
 */
export async function * readFeed (response: IncomingMessage, tenant: Tenant | null): AsyncGenerator<Progress, never> {
  let update = new Update(tenant)
  const slice = new TimeSlice()
  for await (const lines of linesOf(response)) {
    for (let start = 0, end; start < lines.length; start = end + 1) {
      end = lines.indexOf(lineFeed, start)
      const { head, text } = parseLine(lines, start, end)
      // A lazy text keeps its whole buffer in memory. Only the buffers of a complete copy have a limited total size.
      if (head.progress === undefined) update.add(head, update.tenant === null ? decodeText(text) : text)
      else if (head.progress.atEnd || update.isEmpty) {
        yield { update, revision: head.progress.lastRevision, atEnd: head.progress.atEnd }
        update = new Update()
      }
    }
    // Node.js reads up to 2 MB from a socket in one turn of the event loop.
    if (slice.isOver) await slice.next()
  }
  throw closedConnection()
}

interface LineHead extends ChangeHead {
  progress?: { lastRevision: number, atEnd: boolean }
  problem?: Record<string, unknown>
}

/**
 * Parses a change or a value, but not its data. `data` is always the last member. Quotes in strings are escaped, so the
 * first `,"data":` cannot be part of a string.
 *
 * @param bytes contains the JSON text from `start` to `end`
 */
export function parseLine (bytes: Buffer, start = 0, end = bytes.length): { head: LineHead, text: TextSlice } {
  if (bytes[end - 1] !== closingBrace) throw new SyntaxError('A change is incomplete')
  const dataAt = bytes.indexOf(dataMember, start)
  const hasData = dataAt !== -1 && dataAt < end
  const head: LineHead = JSON.parse(hasData ? `${bytes.toString('utf8', start, dataAt)}}` : bytes.toString('utf8', start, end))
  if (head.problem !== undefined) throw ChangewellError.fromProblem(head.problem)
  if (head.progress === undefined && typeof head.revision !== 'number') throw new SyntaxError('A change has no revision')
  return { head, text: hasData ? { bytes, start: dataAt + dataMember.length, end: end - 1 } : nullText }
}

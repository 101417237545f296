import type { TextSlice } from './entry.ts'
import { ChangewellError, closedConnection } from './error.ts'
import { linesOf } from './http.ts'
import { TimeSlice } from './time-slice.ts'
import { Trial } from './trial.ts'
import { Update, type ChangeHead, type Tenant } from './update.ts'

export interface Progress {
  /** All changes since the last progress. */
  update: Update
  revision: number
  /** False if the node has older changes that it has not sent yet. The update is then empty. */
  atEnd: boolean
  /** The last trial of this stream. It is valid only with `atEnd`. */
  trial: Trial | null
  /** Set if the node asks the reader to continue on another node, which needs this text. */
  move: string | undefined
  /** The addresses of the members, at the start of a stream and whenever they change. */
  members: string[] | undefined
}

const closingBrace = 0x7d
/** A put without `data` stores null. */
const nullText: TextSlice = { bytes: Buffer.from('null'), start: 0, end: 4 }
const dataMember = Buffer.from(',"data":')

/**
 * Yields the changes of a stream whenever they are complete.
 *
 * @param tenant the tenant, if the stream contains a complete copy
 * @param collections the only ones whose changes it keeps. Default: all.
 * @throws ChangewellError when the stream ends
 * @throws SyntaxError if a line is damaged
 */
export async function * readFeed (
  response: AsyncIterable<Buffer>, tenant: Tenant | null, collections?: readonly string[]
): AsyncGenerator<Progress, never> {
  let update = new Update(tenant)
  let trial: Trial | null = null
  let trialLinesLeft = 0
  const slice = new TimeSlice()
  for await (const lines of linesOf(response)) {
    const characters = lines.toString('latin1')
    for (let start = 0, end; start < lines.length; start = end + 1) {
      end = characters.indexOf('\n', start)
      const { head, text } = parsePlainPut(lines, characters, start, end) ?? parseLine(lines, start, end)
      if (trialLinesLeft > 0) {
        if (head.type === undefined) throw new SyntaxError('A trial is incomplete')
        trialLinesLeft--
        trial?.add(head, text)
      } else if (head.trial !== undefined) {
        trial = head.trial.id === null ? null : new Trial(head.trial.id)
        trialLinesLeft = head.trial.changes
      } else if (head.progress === undefined) {
        if (collections?.includes(head.collection!) !== false) update.add(head, text)
      } else if (head.progress.atEnd || update.isEmpty) {
        const { lastRevision: revision, atEnd, move, members } = head.progress
        yield { update, revision, atEnd, trial, move, members }
        update = new Update()
      }
    }
    // Node.js reads up to 2 MB from a socket in one turn of the event loop.
    if (slice.isOver) await slice.next()
  }
  throw closedConnection()
}

interface LineHead extends ChangeHead {
  progress?: { lastRevision: number, atEnd: boolean, move?: string, members?: string[] }
  trial?: { id: string | null, changes: number }
  problem?: Record<string, unknown>
}

interface Line {
  head: LineHead
  text: TextSlice
}

/** The content of a string with only ASCII characters and no escapes. */
const plain = '[ !#-[\\]-~]*'
const plainPut = new RegExp(`{"revision":(\\d+),"timestamp":"(${plain})","type":"put","tenant":"${plain}",` +
  `"collection":"(${plain})","key":"(${plain})("(?:,"from":"(${plain})")?(?:,"writeEnd":\\d+)?` +
  `(?:,"(?:author|root|actor|approver|approverRoot)":"${plain}"|,"(?:proposal|rollout)":\\d+)*,"data":)`, 'y')

/**
 * Like `parseLine`, but faster. Returns null unless the line is a put whose names are ASCII without escapes.
 *
 * @param characters `bytes` decoded as Latin-1, so both have the same offsets
 */
function parsePlainPut (bytes: Buffer, characters: string, start: number, end: number): Line | null {
  plainPut.lastIndex = start
  const match = plainPut.exec(characters)
  if (match === null || bytes[end - 1] !== closingBrace) return null
  const keyEnd = plainPut.lastIndex - match[5]!.length
  // Copies the key, because a substring would keep the whole chunk in memory.
  const key = bytes.toString('latin1', keyEnd - match[4]!.length, keyEnd)
  const head: LineHead = { revision: Number(match[1]), timestamp: match[2]!, type: 'put', collection: match[3]!, key }
  if (match[6] !== undefined) {
    const fromStart = keyEnd + '","from":"'.length
    head.from = bytes.toString('latin1', fromStart, fromStart + match[6].length)
  }
  return { head, text: { bytes, start: plainPut.lastIndex, end: end - 1 } }
}

/**
 * Parses a change or a value, but not its data. `data` is always the last member. Quotes in strings are escaped, so the
 * first `,"data":` cannot be part of a string.
 *
 * @param bytes contains the JSON text from `start` to `end`
 */
export function parseLine (bytes: Buffer, start = 0, end = bytes.length): Line {
  if (bytes[end - 1] !== closingBrace) throw new SyntaxError('A change is incomplete')
  const dataAt = bytes.indexOf(dataMember, start)
  const hasData = dataAt !== -1 && dataAt < end
  const head: LineHead = JSON.parse(hasData ? `${bytes.toString('utf8', start, dataAt)}}` : bytes.toString('utf8', start, end))
  if (head.problem !== undefined) throw ChangewellError.fromProblem(head.problem)
  if ((head.progress ?? head.trial) === undefined && typeof head.revision !== 'number') throw new SyntaxError('A change has no revision')
  return { head, text: hasData ? { bytes, start: dataAt + dataMember.length, end: end - 1 } : nullText }
}

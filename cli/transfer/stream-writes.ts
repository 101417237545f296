import { Readable } from 'node:stream'
import { LineSplitter } from '../../lib/line-splitter.ts'
import type { StreamCall } from '../api/call.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { renderChange, type Change } from '../api/change.ts'
import { reasonOf, targetOf } from './changes.ts'
import type { KeyListener } from './comparison.ts'
import { FaultList } from './fault-list.ts'

export interface StreamOptions {
  message: string | undefined
  onKey: KeyListener | undefined
}

interface Outcome {
  revision?: number
  /** Set if the write was rejected. */
  code?: string
  detail?: string
  /** Set if the request ended early. */
  problem?: { detail: string }
}

const chunkBytes = 64 * 1024

/** A node ends an upload when its token expires. After this time, a new request continues with the current token. */
const requestMs = 10_000

/**
 * Sends independent writes as a stream, and reads their outcomes at the same time.
 *
 * @param update gets the number of writes with an outcome
 * @throws ExplainedError if any write was rejected, or if the node stops accepting writes
 */
export async function streamWrites (
  send: StreamCall, changes: AsyncIterable<Change> | Change[], { message, onKey }: StreamOptions,
  update: (done: number) => void
): Promise<void> {
  /** The sent changes that have no outcome yet, by their number and without their data. */
  const pending = new Map<number, Change>()
  let isSent = false
  async function * chunks (): AsyncGenerator<Buffer> {
    let lines = ''
    let number = 0
    for await (const change of changes) {
      const { data, ...rest } = change
      pending.set(number++, rest)
      lines += `${renderChange({ ...change, message })}\n`
      if (lines.length < chunkBytes) continue
      yield Buffer.from(lines)
      lines = ''
    }
    isSent = true
    if (lines !== '') yield Buffer.from(lines)
  }
  const source = chunks()
  const faults = new FaultList()
  let done = 0
  function count ({ problem, ...outcome }: Outcome): void {
    if (problem !== undefined) throw new ExplainedError(`${problem.detail} Run the command again to write the rest.`)
    const change = pending.get(done)!
    pending.delete(done)
    if (outcome.code !== undefined || outcome.revision === undefined) faults.add(`${targetOf(change)}: ${reasonOf(outcome)}`)
    else onKey?.(change.key!, change.type === 'delete' ? 0 : outcome.revision)
    update(++done)
  }
  try {
    // eslint-disable-next-line no-unmodified-loop-condition
    while (!isSent) {
      const isComplete = await upload(send, source, count) && pending.size === 0
      if (!isComplete) throw new ExplainedError('the node ended the response early. Run the command again to write the rest.')
    }
  } finally {
    source.return(undefined).catch(() => {})
  }
  if (faults.count > 0) {
    throw new ExplainedError(`${faults.count} of ${done} writes failed. Run the command again to compare and write them again.\n${faults.text}`)
  }
}

/** Sends the next chunks in one request. Returns false if the response ends before the request. */
async function upload (
  send: StreamCall, source: AsyncIterator<Buffer>, onOutcome: (outcome: Outcome) => void
): Promise<boolean> {
  let isSent = false
  async function * chunks (): AsyncGenerator<Buffer> {
    const endsAt = performance.now() + requestMs
    while (performance.now() < endsAt) {
      const { done, value } = await source.next()
      if (done === true) break
      yield value
    }
    isSent = true
  }
  const content = Readable.from(chunks(), { objectMode: false, highWaterMark: chunkBytes })
  const { body } = await send('POST', '/changes', { 'content-type': 'application/x-ndjson' }, content)
  const splitter = new LineSplitter(Infinity)
  for await (const chunk of body) {
    for (const line of splitter.push(chunk as Buffer)) onOutcome(JSON.parse(line!.toString()) as Outcome)
  }
  return isSent
}

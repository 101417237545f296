import { Readable } from 'node:stream'
import { LineSplitter } from '../../../model/line-splitter.ts'
import type { StreamCall } from '../api/call.ts'
import { ExplainedError } from '../../../model/explained-error.ts'
import { reasonOf } from './changes.ts'
import { FaultList } from './fault-list.ts'

export interface Write {
  /** Full name of the key, for errors. */
  name: string
  /** A line for `POST /changes` with the content type `application/x-ndjson`. */
  line: Buffer
}

interface Outcome {
  /** Set if the write was rejected. */
  code?: string
  detail?: string
  /** Set if the request ended early. */
  problem?: { detail: string }
}

const chunkBytes = 64 * 1024

const committed = Buffer.from('{"revision":')

/**
 * Sends independent writes over one connection, and reads their outcomes at the same time.
 *
 * @param update gets the number of writes with an outcome
 * @throws ExplainedError if any write was rejected, or if the node stops accepting writes
 */
export async function sendWrites (
  send: StreamCall, writes: AsyncIterable<Write>, update: (done: number) => void
): Promise<void> {
  /** Names of the sent writes, in chunks, because removing the first element of a long array is slow. */
  const sent: string[][] = []
  let isSent = false
  async function * chunks (): AsyncGenerator<Buffer> {
    let lines: Buffer[] = []
    let names: string[] = []
    let bytes = 0
    function takeChunk (): Buffer {
      const chunk = Buffer.concat(lines)
      sent.push(names)
      lines = []
      names = []
      bytes = 0
      return chunk
    }
    for await (const { name, line } of writes) {
      names.push(name)
      lines.push(line)
      bytes += line.length
      if (bytes >= chunkBytes) yield takeChunk()
    }
    isSent = true
    if (bytes > 0) yield takeChunk()
  }
  const source = Readable.from(chunks(), { objectMode: false, highWaterMark: chunkBytes })
  const { body } = await send('POST', '/changes', { 'content-type': 'application/x-ndjson' }, source)
  const faults = new FaultList()
  const splitter = new LineSplitter(Infinity)
  let done = 0
  let names: string[] = []
  let place = 0
  for await (const chunk of body) {
    for (const line of splitter.push(chunk as Buffer)) {
      if (place === names.length) [names, place] = [sent.shift() ?? [], 0]
      const name = names[place++]
      if (!line!.subarray(0, committed.length).equals(committed)) {
        const { problem, ...rejection } = JSON.parse(line!.toString()) as Outcome
        if (problem !== undefined) throw new ExplainedError(`${problem.detail} Run the command again to write the rest.`)
        faults.add(`${name}: ${reasonOf(rejection)}`)
      }
      update(++done)
    }
  }
  if (!isSent || sent.length > 0 || place < names.length) throw new ExplainedError('the node ended the response early. Run the command again to write the rest.')
  if (faults.count > 0) {
    throw new ExplainedError(`${faults.count} of ${done} writes failed. Run the command again to compare and write them again.\n${faults.text}`)
  }
}

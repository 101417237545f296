import { Buffer } from 'node:buffer'
import type { FastifyInstance } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { stepBytesOf } from '../../model/proposal-record.ts'
import type { Operation, WriteDraft } from '../../model/types.ts'
import { ownerOf } from './owner.ts'
import { FairLimit } from './fair-limit.ts'

/** The least bytes that the Raft log needs for these parts of a write, without their texts and data. */
const leastBytes = { write: 32, comparison: 8, operation: 2, text: 2, data: 4 }

/** Shares the room for uncommitted writes on the leader. The hard limit of the Raft log includes the reserve. */
export function limitUncommitted ({ config, database, raft }: FastifyInstance): void {
  const max = config.uncommittedBytesMax
  let current = new FairLimit(max)
  raft.addWriteGate({
    phase: 'uncommitted',
    admit (write) {
      const limit = current
      const owner = ownerOf(database, write.draft.author)
      // A write above the limit is accepted if it is the only one.
      const bytes = Math.min(max, sizeOf(write.draft))
      if (!limit.hasRoom(owner, bytes)) return write.refuse(new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes: max }))
      limit.add(owner, bytes)
      write.pass(() => limit.remove(owner, bytes))
    },
    // The results of the proposed writes may never arrive.
    abandon: () => { current = new FairLimit(max) },
  })
}

/** Returns a little less than the size in the Raft log, so that a single caller gets the whole limit. */
function sizeOf ({ author, idempotency, compare, then, else: otherwise, step }: WriteDraft): number {
  let bytes = leastBytes.write + textBytes(author) + textBytes(idempotency?.key)
  for (const { tenant, collection, key } of compare) {
    bytes += leastBytes.comparison + textBytes(tenant) + textBytes(collection) + textBytes(key)
  }
  return bytes + operationBytes(then) + operationBytes(otherwise) + stepBytesOf(step)
}

function operationBytes (operations: readonly Operation[] = []): number {
  let bytes = 0
  for (const { tenant, collection, key, data, message, tags } of operations) {
    bytes += leastBytes.operation + textBytes(tenant) + textBytes(collection) + textBytes(key) + textBytes(message)
    if (data !== undefined) bytes += leastBytes.data + data.length
    if (tags !== undefined) for (const tag of tags) bytes += textBytes(tag)
  }
  return bytes
}

function textBytes (text: string | undefined): number {
  return text === undefined ? 0 : leastBytes.text + Buffer.byteLength(text)
}

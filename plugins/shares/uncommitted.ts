import type { FastifyInstance } from 'fastify'
import { Problem } from '../../model/problem.ts'
import type { Operation } from '../../model/types.ts'
import { ownerOf } from './owner.ts'
import { reservePart, SharedLimit } from './shared-limit.ts'

/** Approximate size of the fixed fields of an operation in the Raft log. */
const operationBytes = 64

/** Shares the room for uncommitted writes on the leader. The Raft log has a hard limit, so the reserve is inside. */
export function shareUncommitted ({ config, database, raft }: FastifyInstance): void {
  const limitBytes = config.uncommittedBytesMax
  const max = Math.floor(limitBytes / (1 + reservePart))
  let current = new SharedLimit(max)
  raft.addWriteStage({
    phase: 'uncommitted',
    admit (write) {
      const { author, then, else: otherwise } = write.proposal
      const limit = current
      const owner = ownerOf(database, author)
      // A write above the limit is accepted if it is the only one.
      const bytes = Math.min(max, sizeOf(then) + sizeOf(otherwise))
      if (!limit.hasRoom(owner, bytes)) return write.refuse(new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes }))
      limit.add(owner, bytes)
      write.pass(() => limit.remove(owner, bytes))
    },
    // The results of the proposed writes may never arrive.
    abandon: () => { current = new SharedLimit(max) },
  })
}

function sizeOf (operations: readonly Operation[] = []): number {
  let bytes = 0
  for (const { key, data, message, tags } of operations) {
    bytes += operationBytes + (key?.length ?? 0) + (data?.length ?? 0) + (message?.length ?? 0)
    if (tags !== undefined) for (const tag of tags) bytes += tag.length
  }
  return bytes
}

import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../model/problem.ts'
import type { Operation, Outcome, WriteDraft } from '../../model/types.ts'
import { redactParams } from '../auth/callers/redaction.ts'
import { referenceTo } from '../http/references.ts'
import { DryRunRights } from './dry-run-rights.ts'
import { assertUnguarded, rebindGuards } from './guards.ts'
import { prepareWrite } from './prepare-write.ts'
import { serverTiming } from './server-timing.ts'
import { tryWrite } from './try-write.ts'
import { pointerOf, type WriteRequest, type WriteSender } from './write-request.ts'

export type { WriteRequest } from './write-request.ts'

export type SuccessfulOutcome = Extract<Outcome, { ok: true }>
export type RejectedOutcome = Extract<Outcome, { ok: false }>

interface Reply {
  code: (status: 202) => unknown
  header: (name: 'location' | 'server-timing', value: string) => unknown
}

type Ack = 'commit' | 'leader' | 'queue'

declare module 'fastify' {
  interface FastifyInstance {
    /**
     * Checks permissions, names and limits of an atomic write, and converts it to a draft.
     *
     * @throws Problem if the write is rejected
     */
    prepareWrite: (request: WriteSender, write: WriteRequest) => WriteDraft
    /** Returns the problem for a write that the database has rejected. */
    rejectionOf: (
      request: Pick<FastifyRequest, 'caller'>, write: WriteRequest, outcome: RejectedOutcome
    ) => Problem
    /**
     * Checks permissions, names and limits, then proposes an atomic write. Waits until the write is
     * applied, then returns the result of `toResponse`. With `ack=leader` or `ack=queue`, returns a
     * receipt and sets status 202.
     *
     * @throws Problem if the write is rejected
     */
    write: <Result>(
      request: FastifyRequest,
      reply: Reply,
      write: WriteRequest,
      toResponse: (outcome: SuccessfulOutcome) => Result
    ) => Promise<Result | { receipt: string }>
    /**
     * Makes all checks of `write`, including the schemas, the validation hooks and the quotas, but
     * changes nothing. Returns the checks that it has left out because of `allowsReaders`.
     *
     * @throws Problem if the write would be rejected
     */
    tryWrite: (
      request: FastifyRequest, write: WriteRequest
    ) => Promise<{ skippedChecks?: string[] }>
    /** Returns true if the caller has the roles for all operations. */
    canWrite: (request: FastifyRequest, operations: readonly Operation[]) => boolean
  }
}

/**
 * Adds `app.write`, with which routes write data. If a request can contain several writes, its
 * route calls `prepareWrite` and `rejectionOf` instead.
 */
async function writes (app: FastifyInstance): Promise<void> {
  app.decorate('prepareWrite', (request, write) => prepareWrite(app, request, write))
  app.decorate('tryWrite', (request, write) => tryWrite(app, request, write))

  app.decorate('rejectionOf', (request, write, { code, params, at }) => {
    const pointer = at === undefined ? '' : pointerOf(write, at.branch, at.place)
    const visibleParams = redactParams(app.access.of(request), code, params)
    return new Problem(code, visibleParams, pointer === '' ? {} : { pointer })
  })

  app.decorate('write', async <Result>(
    request: FastifyRequest,
    reply: Reply,
    write: WriteRequest,
    toResponse: (outcome: SuccessfulOutcome) => Result
  ) => {
    if (write.allowsReaders === true) throw new Error('only a dry run can allow readers')
    const draft = app.prepareWrite(request, write)
    const origin = {
      requestId: request.id,
      traceparent: request.traceparent ?? undefined,
      onTimed: serverTiming(request, reply),
      refusal: write.refusal,
    }
    const ack = ackOf(request)
    if (draft.repair !== undefined) {
      await app.seams.plans.addAborts(request, draft)
      if (draft.then.some(({ type }) => type === 'tenant-rename')) await rebindGuards(app)
    }
    if (ack !== 'commit') {
      // The queue acknowledges a write before Raft sees it.
      if (app.raft.firstWriteDelay !== null) await app.raft.firstWriteDelay
      await assertUnguarded(app, draft)
      const receipt = ack === 'queue'
        ? await app.queue.add(draft, origin)
        : await app.raft.append(draft, origin)
      reply.code(202)
      reply.header('location', referenceTo(`/receipts/${receipt}`, request.url))
      return { receipt }
    }
    const outcome = await app.raft.propose(draft, origin)
    if (!outcome.ok) throw app.rejectionOf(request, write, outcome)
    return toResponse(outcome)
  })

  app.decorate('canWrite', (request, operations) => {
    const rights = new DryRunRights(app.access.of(request), app.database)
    return operations.every((operation) => rights.canWrite(operation))
  })
}

export default fp(writes, {
  name: 'writes',
  fastify: '5.x',
  dependencies: [
    'storage', 'raft', 'queue', 'auth', 'trace', 'seams', 'write-checks', 'fairness',
  ],
})

function ackOf ({ query }: FastifyRequest): Ack {
  return (query as { ack?: Ack }).ack ?? 'commit'
}

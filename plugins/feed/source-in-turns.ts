import type { FastifyRequest } from 'fastify'
import type { Source } from './source.ts'

/**
 * Returns a source whose expensive reads wait for a turn of the caller. A reader that is up to date needs no turn,
 * because one write can wake thousands of such readers.
 */
export function sourceInTurns (source: Source, request: FastifyRequest): Source {
  const { feed: { tail }, responses } = request.server
  // A derived source reads the history of the catalog if this has changed.
  const isCheap = (since: number): boolean => (
    tail.isNearEnd(since) && (!source.isDerived || since >= tail.catalogRevision))
  return {
    selection: source.selection,
    path: source.path,
    isDerived: source.isDerived,
    matches: source.matches,
    deletedProblem: () => source.deletedProblem(),
    firstRevision: () => source.firstRevision(),
    assertNoGap: (since) => source.assertNoGap(since),
    read: (since, limit, bytesMax) => isCheap(since)
      ? source.read(since, limit, bytesMax)
      : responses.inTurn(request, () => source.read(since, limit, bytesMax)),
  }
}

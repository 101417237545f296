import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Problem } from '../../../model/problem.ts'
import type { View } from '../../../storage/rows/store.ts'
import { FairLimit } from '../../fairness/fair-limit.ts'

/** An export of the database at one revision. */
interface Export {
  revision: number
  chunks: AsyncGenerator<Buffer>
  /** Releases the view of the database. Must be called if `chunks` is never read. */
  discard: () => Promise<void>
}

/** Streams exports of the database to clients, and limits their number. */
export class Downloads {
  readonly #app: FastifyInstance
  readonly #running: FairLimit

  constructor (app: FastifyInstance) {
    this.#app = app
    this.#running = new FairLimit(app.config.snapshotsMax)
  }

  /**
   * Starts an export that ends early if the caller loses access. The client then detects that the end of the export is
   * missing.
   *
   * @param create must release the view if it fails
   * @throws Problem TOO_MANY_READERS, NO_LEADER; the error of `create`
   */
  async open (
    request: FastifyRequest, consistency: 'linearizable' | 'local', create: (view: View) => Promise<Export>
  ): Promise<{ revision: number, stream: Readable }> {
    const { access, config, database, raft } = this.#app
    const { owner } = request
    if (!this.#running.hasRoom(owner)) {
      throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_SNAPSHOTS_MAX', limit: config.snapshotsMax })
    }
    const endProblem = endProblemOf(request)
    this.#running.add(owner)
    try {
      if (consistency === 'linearizable') await raft.readBarrier()
      const { revision, chunks, discard } = await create(await database.store.view())
      request.blocked = true
      const stream = Readable.from(untilRevoked(chunks, endProblem), { objectMode: false })
      // Ends the download as soon as the caller loses access, even if the client reads nothing.
      const unlisten = access.onChange(() => { if (endProblem() !== null) stream.destroy() })
      stream.once('close', () => {
        this.#running.remove(owner)
        unlisten()
        // Releases the view of the database if the client disconnected before the first chunk.
        void discard()
      })
      return { revision, stream }
    } catch (error) {
      this.#running.remove(owner)
      throw error
    }
  }
}

type EndProblem = () => Problem | null

/**
 * Returns a function for the problem that ends a download. The expiry of a JWT does not end it: the download has no
 * data from after its start, and it can outlast any token of its issuer. Other tokens also expire by rotation,
 * which must lock out the old secret.
 */
function endProblemOf (request: FastifyRequest): EndProblem {
  const { access } = request.server
  const { trust } = access.permissions
  const view = access.of(request).view(null)
  const hasJwt = request.caller?.principal.kind === 'issuer'
  return () => {
    const problem = view?.revokedProblem() ?? null
    if (!hasJwt || problem?.code !== 'CREDENTIAL_EXPIRED') return problem
    return trust.isValid ? null : trust.problem
  }
}

/**
 * Yields the chunks until the caller loses access. Checks the permissions before each chunk, because they may have
 * changed before `open` called `access.onChange`.
 *
 * @throws Problem RIGHTS_CHANGED
 */
async function * untilRevoked (chunks: AsyncGenerator<Buffer>, endProblem: EndProblem): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    const problem = endProblem()
    if (problem !== null) throw problem
    yield chunk
  }
}

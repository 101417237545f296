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
    const rights = access.of(request).view(null)
    this.#running.add(owner)
    try {
      if (consistency === 'linearizable') await raft.readBarrier()
      const { revision, chunks, discard } = await create(await database.store.view())
      request.blocked = true
      const stream = Readable.from(untilRevoked(chunks, rights), { objectMode: false })
      // Ends the download as soon as the caller loses access, even if the client reads nothing.
      const unlisten = access.onChange(() => { if (rights?.revokedProblem() != null) stream.destroy() })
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

type Rights = ReturnType<ReturnType<FastifyInstance['access']['of']>['view']>

/**
 * Yields the chunks until the caller loses access. Checks the permissions before each chunk, because they may have
 * changed before `open` called `access.onChange`.
 *
 * @throws Problem RIGHTS_CHANGED
 */
async function * untilRevoked (chunks: AsyncGenerator<Buffer>, rights: Rights): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    const problem = rights?.revokedProblem() ?? null
    if (problem !== null) throw problem
    yield chunk
  }
}

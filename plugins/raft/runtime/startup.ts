import type { FastifyBaseLogger } from 'fastify'
import type { Database } from '../../../storage/database/database.ts'
import { allVoters, type NodeId } from '../core/index.ts'
import { DataDirectoryError } from '../data-directory.ts'
import type { WriteAheadLog } from '../log/index.ts'
import type { Runtime } from './runtime.ts'

/** @throws DataDirectoryError if the log and the database do not match, because acknowledged writes may be lost */
export function assertLogMatchesDatabase (database: Database, log: WriteAheadLog): void {
  const { index, term } = database.applied
  const restore = 'Put the original directory back. In a cluster, you can instead delete the data directory of this node, and ' +
    'let it join again with a new id. If no other node has the data, restore this node from a backup' +
    (index === 0 ? '.' : ', or run `changewell recover` to continue with the database.')
  if (index > log.lastIndex) {
    throw new DataDirectoryError('LOG_LOST', `the database contains command ${index}, but the log ends at ${log.lastIndex}. ` +
      `The log is damaged, lost or belongs to another node. ${restore}`)
  }
  if (log.firstIndex > index + 1) {
    throw new DataDirectoryError('DATABASE_LOST', `the log starts at command ${log.firstIndex}, but the database ends at ` +
      `${index}. The database is lost or too old. ${restore}`)
  }
  if (log.termOf(index) !== term) {
    throw new DataDirectoryError('LOG_LOST', `command ${index} has term ${term} in the database, but another term in the log. ` +
      `The log belongs to another node. ${restore}`)
  }
}

export interface ReplayOptions {
  nodeId: NodeId
  runtime: Runtime
  database: Database
  log: WriteAheadLog
  logger: FastifyBaseLogger
  /** Commit index in the log's hard state before the runtime started. */
  commit: number
}

const progressIntervalMs = 5000

/**
 * Applies the committed entries that the database does not contain, and logs the progress. On a sole voter, all entries
 * count as committed, and the node is the leader when the promise resolves.
 *
 * @throws the failure of the runtime
 */
export async function replayLog ({ nodeId, runtime, database, log, logger, commit }: ReplayOptions): Promise<void> {
  const progress = setInterval(() => {
    logger.info({ applied: database.applied.index, lastIndex: log.lastIndex }, 'replaying log')
  }, progressIntervalMs)
  progress.unref()
  await runtime.waitFor(() => database.applied.index >= commit, Infinity)
  const voters = allVoters(runtime.configuration)
  if (voters.length === 1 && voters[0] === nodeId) {
    await runtime.waitFor(() => runtime.isLeader && database.applied.term === runtime.status.term, Infinity)
  }
  clearInterval(progress)
  if (runtime.failure !== null) throw runtime.failure
}

import { randomBytes } from 'node:crypto'
import { access, open, readFile, rename } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { nullIfMissing } from '../../lib/disk/directory.ts'
import { ExplainedError } from '../../lib/explained-error.ts'

/** Parts of the data directory are missing, damaged or do not match. The message says how to fix the problem. */
export class DataDirectoryError extends ExplainedError {
  readonly code: 'NODE_ID_DAMAGED' | 'NODE_ID_LOST' | 'LOG_LOST' | 'DATABASE_LOST' | 'DATA_LOST' | 'JOINED_DAMAGED' |
    'DATA_EXISTS' | 'RESTORE_INCOMPLETE' | 'RECOVERY_INTERRUPTED' | 'NOT_RECOVERABLE' | 'FORMAT_VERSION'

  constructor (code: DataDirectoryError['code'], message: string) {
    super(message)
    this.name = 'DataDirectoryError'
    this.code = code
  }
}

/** @throws DataDirectoryError if the operator expects that the node can still return to an older release */
export function assertVersionAllowed (clusterVersion: number, clusterVersionMax: number): void {
  if (clusterVersion <= clusterVersionMax) return
  throw new DataDirectoryError('FORMAT_VERSION', `the cluster version is already ${clusterVersion} and cannot be lowered ` +
    `to ${clusterVersionMax}. Remove the setting CHANGEWELL_CLUSTER_VERSION_MAX.`)
}

/**
 * Rejects a data directory that has a node id, but no database and no Raft log. In this case, the disk is not mounted,
 * or the data was deleted. The first start writes the node id last, so a crash cannot cause this state. Call this
 * before creating the directories of the database and the Raft log. Otherwise, the next start finds the new directories
 * and does not detect the loss.
 *
 * @throws DataDirectoryError
 */
export async function assertDataPresent (dataDir: string): Promise<void> {
  const [hasId, hasDatabase, hasLog] = await Promise.all(['node-id', 'db', 'log'].map((name) => exists(join(dataDir, name))))
  if (!hasId || hasDatabase || hasLog) return
  throw new DataDirectoryError('DATA_LOST', `${resolve(dataDir)} contains a node id, but no database and no Raft log. ` +
    'Check that the disk is mounted, or restore the data from a backup. To start empty with a new ' +
    'id, delete the file node-id.')
}

/** Name of the database directory until a restore is complete. */
export const unfinishedDatabase = 'db.restoring'

/**
 * Rejects a data directory whose restore was interrupted. Otherwise, the node would start without data.
 *
 * @throws DataDirectoryError
 */
export async function assertNotRestoring (dataDir: string): Promise<void> {
  if (!await exists(join(dataDir, unfinishedDatabase))) return
  throw new DataDirectoryError('RESTORE_INCOMPLETE', `the restore into ${resolve(dataDir)} is not complete. Run the same ` +
    '`changewell restore` command again.')
}

/** Returns the text without surrounding white space, or null if the file does not exist. */
export function readIfPresent (path: string): Promise<string | null> {
  return readFile(path, 'utf8').then((text) => text.trim(), nullIfMissing)
}

export function exists (path: string): Promise<boolean> {
  return access(path).then(() => true, () => false)
}

/** State of the Raft log and the database, which `loadNodeId` uses if the file `node-id` is missing. */
export interface ExistingState {
  /** True if the log and the database are empty. */
  isNew: boolean
  /** The id of the last candidate that this node voted for (16 hex digits). */
  vote: string | null
}

/**
 * Returns the id of this node (16 hex digits). The first start creates it. The id is in a file of its own because the
 * databases of all nodes are identical.
 *
 * @throws DataDirectoryError if the file is damaged, or is missing although the node has data. A new id
 * would not match the log, and would allow the node to vote twice in one term.
 */
export async function loadNodeId (dataDir: string, { isNew, vote }: ExistingState): Promise<string> {
  const path = join(dataDir, 'node-id')
  const content = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null
    if (error.code === 'EISDIR') return ''
    throw error
  })
  if (content === null) {
    if (!isNew) throw nodeIdLost(path, vote)
    return createNodeId(dataDir)
  }
  const id = content.trim()
  if (!/^[0-9a-f]{16}$/.test(id)) {
    throw new DataDirectoryError('NODE_ID_DAMAGED', `${path} does not contain a node id (16 hex digits). Restore the file ` +
      'from a backup. The node cannot use its Raft log with another id. If no other node has the data, you can instead run ' +
      '`changewell recover`.')
  }
  return id
}

function nodeIdLost (path: string, vote: string | null): DataDirectoryError {
  const hint = vote === null
    ? ''
    : ` If this node is the only one of its cluster, create the file and write ${vote} into it (the last vote of this node).`
  return new DataDirectoryError('NODE_ID_LOST', `${path} is missing, but the directory contains the data of a node. Restore the file ` +
    `from a backup.${hint} In a larger cluster, \`changewell member list\` on another node shows the id. Or ` +
    'empty the data directory, let the node join with a new id, and remove the old member. If no other node has the ' +
    'data, you can also run `changewell recover`.')
}

/** Creates a new node id and replaces the old one. A node that lost its data must not reuse its old id. */
export async function createNodeId (dataDir: string): Promise<string> {
  const path = join(dataDir, 'node-id')
  const id = randomBytes(8).toString('hex')
  // After a crash the file is either missing or complete.
  const draft = await open(`${path}.new`, 'w', 0o644)
  await draft.writeFile(id + '\n')
  await draft.sync()
  await draft.close()
  await rename(`${path}.new`, path)
  const directory = await open(dataDir, 'r')
  await directory.sync().catch(() => {})
  await directory.close()
  return id
}

import { supportedClusterVersion } from '../../model/cluster-version.ts'
import type { Store } from '../rows/store.ts'
import { startNewCluster, type NewCluster } from '../database/new-cluster.ts'
import { takeOver, type TakenOver, type TakeOverOptions } from '../database/take-over.ts'
import { metaKeys } from '../rows/keys.ts'
import { checkFormat, decodePosition, formatOf } from '../rows/meta.ts'
import { RestoredAccess } from './access-lines.ts'
import { ChangeReplayer } from './change-replayer.ts'
import { RestoredLeases } from './lease-lines.ts'
import { positionOf, type BackupLine } from './lines.ts'
import type { BackupHeader } from '../../formats/backup/header.ts'
import { BackupError } from '../../formats/backup/members.ts'
import type { BackupItem } from '../../formats/backup/read.ts'
import { RestoredMarks } from './mark-lines.ts'
import { RestoredProposals } from './proposal-lines.ts'
import { RowWriter } from './row-writer.ts'

export interface RestoredCluster extends NewCluster {
  /** Set if the backup contains only this tenant and its child tenants. */
  tenant: BackupHeader['tenant']
  taken: TakenOver
  /** See `BackupHeader.secured`. */
  wasSecured: boolean
}

export interface RestoreOptions extends TakeOverOptions {
  /** Milliseconds since 1970. */
  now?: number
  /** False if only the current values are needed, which is faster. */
  hasPast?: boolean
}

/**
 * Restores a backup into an empty store, as the data of a new cluster. The first part contains all data and is written
 * as rows. The later parts contain only changes, which are applied again.
 *
 * @throws BackupError, and the error of the store. After an error, the store is unusable.
 */
export async function restoreBackup (
  store: Store, items: AsyncIterable<BackupItem>, { now = Date.now(), hasPast = true, ...options }: RestoreOptions = {}
): Promise<RestoredCluster> {
  await checkFormat(store)
  let last: BackupHeader | null = null
  let replayer: ChangeReplayer | null = null
  let writer: RowWriter | ChangeReplayer | null = null
  const records = [new RestoredAccess(), new RestoredLeases(), new RestoredProposals(), new RestoredMarks()]
  const others = { add: (line: BackupLine) => records.forEach((each) => each.add(line)) }
  for await (const item of items) {
    if (item.kind === 'header') {
      last = item.header
      assertSupported(last)
      await writeFormat(store, last)
      for (const each of records) each.startPart()
      writer = last.since === null ? new RowWriter(store, last, hasPast) : replayer ??= await ChangeReplayer.open(store)
    } else if (item.kind === 'lines') {
      await writer!.write(item.content, others)
    } else {
      await writer!.finish(item.header)
    }
  }
  const { settings, lostRanges, tenant, revision, clusterVersion } = last!
  const batch = store.batch()
  for (const each of records) each.write(batch)
  if (clusterVersion !== undefined) batch.put('meta', metaKeys.clusterVersion, Buffer.from(String(clusterVersion)))
  if (settings !== null) batch.put('meta', metaKeys.settings, Buffer.from(JSON.stringify(settings)))
  // If the backup contains only one tenant, a reader of all tenants must start again. All earlier revisions therefore
  // count as lost.
  const ranges = tenant === undefined ? lostRanges : [{ after: 0, until: revision + 1 }]
  // The replayer counts the usage during the restore. Without a replayer, the node counts the usage when it starts.
  const { hasUsage, indexedSince } = decodePosition(await store.get('meta', metaKeys.applied))
  const position = { ...positionOf(last!), hasUsage, indexedSince }
  const started = startNewCluster(batch, position, ranges, now)
  await batch.write()
  return { ...started, tenant, wasSecured: last!.secured === true, taken: await takeOver(store, options, now) }
}

/** The format must precede the changes, because it determines whether the store compresses them. */
async function writeFormat (store: Store, { clusterVersion }: BackupHeader): Promise<void> {
  if (clusterVersion === undefined) return
  const batch = store.batch()
  batch.put('meta', metaKeys.format, Buffer.from(String(formatOf(clusterVersion))))
  await batch.write()
}

/** This release would ignore the lines of a later cluster version, and they can contain restrictions. */
function assertSupported ({ clusterVersion = 0, release }: BackupHeader): void {
  if (clusterVersion <= supportedClusterVersion) return
  throw new BackupError('BACKUP_VERSION', `the backup has cluster version ${clusterVersion}, but this release supports only version ` +
    `${supportedClusterVersion}. Use release ${release} or later.`)
}

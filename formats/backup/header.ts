import { firstClusterVersion } from '../../model/cluster-version.ts'
import type { LostRange, Settings } from '../../model/types.ts'

/** Version of the dump format. A release reads only its own version. */
export const dumpVersion = 1

/**
 * Version of the backup format. A release reads its own version and all earlier ones. Readers ignore unknown lines and
 * fields, so additions need no new version.
 */
export const backupVersion = 1

/** The first line of each part. */
export interface BackupHeader {
  version: number
  /** The release that created this part. */
  release: string
  clusterId: string | null
  /** Absent in cluster version 1. */
  clusterVersion?: number
  /** Set if the node required authentication, also if only its files did. */
  secured?: true
  /** The part contains the changes after this revision. Null if the part contains all data. */
  since: number | null
  /** Revision of the database at the end of this part. */
  revision: number
  /** The oldest revision in the history. */
  firstRevision: number
  /**
   * The oldest revision whose state this part contains, if the history reaches back that far. Absent in later parts,
   * and if a trimmed history comes without the lines `trimmed` and `undo`.
   */
  statesSince?: number
  /** Time of the last change, as ISO 8601. */
  timestamp: string
  /** See `Position.retentionTime`. ISO 8601. */
  retentionTime: string
  /** See `Position.expiryClock`. Absent if it is 0. */
  expiryClock?: number
  /** Null if no setting was ever changed. */
  settings: Partial<Settings> | null
  lostRanges: LostRange[]
  /** Set if the backup contains only this tenant and its child tenants. */
  tenant?: { id: string, name: string }
}

export function clusterVersionOf ({ clusterVersion }: BackupHeader): number {
  return clusterVersion ?? firstClusterVersion
}

/** The last line of each part. */
export interface BackupEnd {
  clusterId: string | null
  revision: number
  /** Number of changes in this part. */
  changes: number
}

/* The content of a mark: JSON in gzip in Base64. See docs/internals/marks.md. */
import { gzipSync } from 'node:zlib'
import { commitIdPattern } from '../../model/commit.ts'

/** The last applied commit of one repository. Several repositories can share a tenant. */
export interface AppliedCommit {
  /** A hash, because a remote can have credentials. */
  repository: string
  id: string
  seconds: number
  /** The short ids of its ancestors, and of the commits that were applied before it. */
  earlier: string[]
}

/** The hashes are results of `hashOf`. The fields after the first describe the write of `hash`. */
export type MarkEntry = [
  hash: string,
  /** Null for a secret. */
  replacedHash?: string | null,
  /** A short id. */
  commit?: string,
  previousRevision?: number,
  /** Hashes of the changed fields, if the value is an object or a list. */
  fields?: string[]
]

export const waitCauses = ['frozen', 'conflict', 'temporary', 'refused', 'rollout'] as const

export type WaitCause = typeof waitCauses[number]

/**
 * A change that a job could not write. The entry of its item still describes the earlier commit,
 * so the next job finds the change again.
 */
export type Waiting = [hash: string, commit: string, cause: WaitCause]

/** The keys of both maps are results of `keyOf`. */
export interface MarkState {
  commits: AppliedCommit[]
  /** Null until a folder is applied. */
  entries: Map<string, MarkEntry> | null
  waiting: Map<string, Waiting>
  /** The writes whose abort must fail a job, as `COMMIT@PREVIOUS_REVISION`. */
  unreported: string[]
}

/** Release 0.4.0 ignores and drops the optional members. */
interface EncodedState {
  format: number
  commits: AppliedCommit[]
  entries: Array<[string, MarkEntry]> | null
  waiting?: Array<[string, Waiting]>
  unreported?: string[]
}

const format = 1

export function emptyState (): MarkState {
  return { commits: [], entries: null, waiting: new Map(), unreported: [] }
}

export function encodeState ({ commits, entries, waiting, unreported }: MarkState): string {
  const encoded: EncodedState = {
    format,
    commits,
    entries: entries && [...entries],
    ...waiting.size > 0 && { waiting: [...waiting] },
    ...unreported.length > 0 && { unreported },
  }
  return gzipSync(JSON.stringify(encoded), { level: 3 }).toString('base64')
}

/**
 * @param text the content after gunzip
 * @returns null if another program, or a later release, has written the content
 */
export function parseState (text: string): MarkState | null {
  const isItem = ([key, [hash]]: [string, MarkEntry | Waiting]): boolean => (
    key.startsWith('["') && typeof hash === 'string')
  const isCommit = ({ id, earlier }: AppliedCommit): boolean => (
    commitIdPattern.test(id) && Array.isArray(earlier))
  try {
    const state = JSON.parse(text) as EncodedState
    const { commits, entries, waiting = [], unreported = [] } = state
    const isValid = state.format === format && commits.every(isCommit) &&
      (entries ?? []).every(isItem) && waiting.every(isItem) && Array.isArray(unreported)
    if (!isValid) return null
    return { commits, entries: entries && new Map(entries), waiting: new Map(waiting), unreported }
  } catch {
    // The text is not JSON, or a member has another type.
    return null
  }
}

/**
 * Returns true if an item has the content from before the write of its entry.
 *
 * @param revision that of the current value, if the item is a key that exists
 */
export function isTakenBack (entry: MarkEntry, current: string, revision = Infinity): boolean {
  const [, replaced, , previousRevision = 0] = entry
  return current === replaced || (replaced === null && revision <= previousRevision)
}

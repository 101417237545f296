/* Reads and encodes the mark of a tenant. See docs/internals/marks.md. */
import { gunzipSync, gzipSync } from 'node:zlib'
import { ExplainedError } from '../../lib/explained-error.ts'
import { commitIdPattern } from '../../model/commit.ts'
import type { MarkName } from '../../model/mark.ts'
import type { Call } from '../api/call.ts'
import { tenantPath } from '../api/paths.ts'
import type { AppliedCommit } from './commit-order.ts'

/** An empty hash stands for an item that does not exist. The other fields describe the write of `hash`. */
export type MarkEntry = [
  hash: string,
  /** Null for a secret. */
  replacedHash?: string | null,
  commit?: string,
  previousRevision?: number,
  /** The result of `changedFields`, if the value is an object or a list. */
  fields?: string[]
]

export interface MarkState {
  commits: AppliedCommit[]
  /** By the results of `keyOf`. Null until a folder is applied. */
  entries: Map<string, MarkEntry> | null
}

export interface StoredMark {
  kind: MarkName['kind']
  version: number
  content: string | null
  /** The revision of the cluster at the time of the read. */
  revision: number
}

interface EncodedState extends Pick<MarkState, 'commits'> {
  format: number
  entries: Array<[string, MarkEntry]> | null
}

const format = 1
const stateBytesMax = 64 * 1024 * 1024

export function markPath ({ tenant, kind }: MarkName): string {
  return `${tenantPath(tenant)}/marks/${kind}`
}

export async function readMark (call: Call, name: MarkName): Promise<StoredMark> {
  return { ...(await call<Omit<StoredMark, 'kind'>>('GET', markPath(name))).body, kind: name.kind }
}

export function encodeState ({ commits, entries }: MarkState): string {
  return gzipSync(JSON.stringify({ format, commits, entries: entries && [...entries] }), { level: 3 }).toString('base64')
}

/** @throws ExplainedError if another program, or a later release, has written the content */
export function decodeState (content: string, top: string): MarkState {
  try {
    const text = gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: stateBytesMax }).toString()
    const state = JSON.parse(text) as EncodedState
    const isValid = state.format === format &&
      state.commits.every(({ id, earlier }) => commitIdPattern.test(id) && Array.isArray(earlier)) &&
      (state.entries ?? []).every(([key, [hash]]) => key.startsWith('["') && typeof hash === 'string')
    if (isValid) return { commits: state.commits, entries: state.entries && new Map(state.entries) }
  } catch {}
  throw new ExplainedError(`nothing was written, because the mark of ${top} has an unknown format. Use the release that has written it. ` +
    `To replace it, and all differing values, add: --overwrite ${top}`)
}

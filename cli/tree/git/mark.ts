/* Reads the mark of a tenant. See docs/internals/marks.md. */
import { gunzipSync } from 'node:zlib'
import { parseState, type MarkState } from '../../../formats/mark/state.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { MarkName } from '../../../model/mark.ts'
import type { Call } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'

export interface StoredMark {
  kind: MarkName['kind']
  version: number
  content: string | null
  /** The revision of the cluster at the time of the read. */
  revision: number
}

const stateBytesMax = 64 * 1024 * 1024

export function markPath ({ tenant, kind }: MarkName): string {
  return `${tenantPath(tenant)}/marks/${kind}`
}

export async function readMark (call: Call, name: MarkName): Promise<StoredMark> {
  return { ...(await call<Omit<StoredMark, 'kind'>>('GET', markPath(name))).body, kind: name.kind }
}

/** @throws ExplainedError if another program, or a later release, has written the content */
export function decodeState (content: string, top: string): MarkState {
  try {
    const state = parseState(gunzipSync(Buffer.from(content, 'base64'), { maxOutputLength: stateBytesMax }).toString())
    if (state !== null) return state
  } catch {}
  throw new ExplainedError(`nothing was written, because the mark of ${top} has an unknown format. Use the release that has written it. ` +
    `To replace it, and all differing values, add: --overwrite ${top}`)
}

import { readFile } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { replaceFile } from '../../lib/disk/draft.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { throwPathFailure } from '../failures/path-failure.ts'
import type { Position } from '../api/follow.ts'
import { decodeText } from '../../formats/config/parse/decode-text.ts'
import { nullIfMissing } from '../../lib/disk/directory.ts'

export interface SavedPosition extends Position {
  /** For `watch --brief`: the states about which people know. */
  brief?: object | undefined
}

/**
 * Reads the position of `changewell watch`. Returns null if the file does not exist.
 *
 * @param place name of the tenant or collection that is followed
 */
export async function readPosition (path: string, place: string): Promise<SavedPosition | null> {
  const content = await readFile(path).catch(nullIfMissing).catch(throwPathFailure(path))
  if (content === null) return null
  const { place: savedPlace, clusterId, revision, children, sequence, brief } = parse(content, path)
  if (typeof clusterId !== 'string' || !Number.isSafeInteger(revision) || !Number.isSafeInteger(sequence ?? 0)) {
    throw new ExplainedError(`${path} contains no position. Choose another file.`, 2)
  }
  if (savedPlace !== place) throw new ExplainedError(`${path} contains a position in ${savedPlace}, not in ${place}. Choose another file.`, 2)
  return { clusterId, revision: revision!, children, sequence, brief }
}

function parse (content: Buffer, path: string): Partial<SavedPosition & { place: string }> {
  try {
    return JSON.parse(decodeText(content, path)) as object | null ?? {}
  } catch {
    return {}
  }
}

/** Saves the position. After a crash, the file contains the previous position or the new one. */
export async function savePosition (path: string, place: string, position: SavedPosition): Promise<void> {
  const { clusterId, revision, children, sequence, brief } = position
  const line = Buffer.from(`${JSON.stringify({ place, clusterId, revision, children, sequence, brief })}\n`)
  await replaceFile(path, Readable.from([line]), buffer).catch(throwPathFailure(path))
}

import { stdout } from 'node:process'
import type { KeyPage } from '../../presentation/responses.ts'
import { findSimilarKey } from '../../model/similar-key.ts'
import { openStreamCall, RejectedError } from '../api/call.ts'
import { inheriting } from '../api/inheritance.ts'
import { collectionPath } from '../api/paths.ts'
import { readJson } from '../api/raw-json.ts'
import type { Target } from '../api/target.ts'
import { printWarning } from '../terminal/print-warning.ts'

/** Tells a person that a new key looks like a misspelling. Call this before the write. */
export async function hintAtSimilarKey (
  target: Target, key: string, { url, json }: { url: string, json?: true }
): Promise<void> {
  if (!stdout.isTTY || json) return
  const send = inheriting(await openStreamCall(url))
  const read = (prefix: string, limit: string): Promise<KeyPage> => {
    const query = new URLSearchParams({ prefix, limit, values: 'false', consistency: 'local' })
    return readJson(send, `${collectionPath(target)}/keys?${query}`)
  }
  async function readPage (prefix: string): Promise<KeyPage> {
    try {
      return await read(prefix, '1000')
    } catch (error) {
      if (!(error instanceof RejectedError) || error.problem.field !== 'limit') throw error
      // Every node accepts the smaller page size.
      return await read(prefix, '100')
    }
  }
  const similar = await findSimilarKey(key, readPage).catch((error: unknown) => {
    // The caller may lack the right to read, and the put reports all other refusals.
    if (!(error instanceof RejectedError)) throw error
  })
  if (similar === undefined) return
  printWarning(`the key ${JSON.stringify(key)} is new. ` +
    `Did you mean the existing key ${JSON.stringify(similar)}?`)
}

import type { Change, Key } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { nullIfRefused, type StreamCall } from '../api/call.ts'
import { readJson } from '../api/raw-json.ts'

/** Each author needs a request. */
const valuesMax = 100

/** Returns the author for the revision of each sealed value whose change the caller can read. */
export async function sealedBy (
  send: StreamCall, values: Array<Pick<Key<RawJson>, 'revision' | 'data'>>
): Promise<Map<number, string>> {
  const texts = new Map<number, string>()
  for (const { revision } of values.filter(({ data }) => isSealed(data!.bytes)).slice(0, valuesMax)) {
    const change = await readJson<Change>(send, `/changes/${revision}`).catch(nullIfRefused)
    if (change?.author !== undefined) texts.set(revision, authorText(change.author, change)!)
  }
  return texts
}

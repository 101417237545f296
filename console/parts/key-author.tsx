import type { KeyHistory } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { get, url } from '../api/call.ts'
import { canRead, useCaller } from '../api/caller.ts'
import type { Place, StoredKey } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'

/** The author of a value, from the history of its key. Shows nothing if the caller cannot read that history. */
export function KeyAuthor ({ tenant, collection, value }: Place & { value: Pick<StoredKey, 'key' | 'revision' | 'from'> }) {
  const { key, revision, from = tenant } = value
  const mayRead = canRead(useCaller(), from)
  const address = url`tenants/${from}/collections/${collection}/keys/${key}/history?limit=1&before=${revision + 1}`
  const { value: found } = useLoaded(async (signal) => {
    const [change] = mayRead ? (await get<KeyHistory<unknown>>(address, signal)).changes : []
    return change && { revision: change.revision, author: authorText(change.author, change) }
  }, [address])
  return found?.revision === revision && found.author !== undefined ? <span class='key-author'>{found.author}</span> : null
}

import type { KeyHistory } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { get, url } from '../api/call.ts'
import { canRead, useCaller } from '../api/caller.ts'
import type { Place, StoredKey } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { Commit } from './commit.tsx'

type Props = Place & { value: Pick<StoredKey, 'key' | 'revision' | 'from'>, isBrief?: boolean }

/** The author and the commit of a value. Shows nothing if the caller cannot read the history of its key. */
export function KeyAuthor ({ tenant, collection, value, isBrief = false }: Props) {
  const { key, revision, from = tenant } = value
  const mayRead = canRead(useCaller(), from)
  const address = url`tenants/${from}/collections/${collection}/keys/${key}/history?limit=1&before=${revision + 1}`
  const { value: found } = useLoaded(async (signal) => {
    const [change] = mayRead ? (await get<KeyHistory<unknown>>(address, signal)).changes : []
    return change
  }, [address])
  if (found?.revision !== revision) return null
  const author = authorText(found.author, found)
  return <>{author !== undefined && <span class='key-author'>{author}</span>}<Commit of={found} hasLink isBrief={isBrief} /></>
}

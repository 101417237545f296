import { findSimilarKey } from '../../model/similar-key.ts'
import { readKeys, type Place } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { withLargePage } from '../api/tenants.ts'
import { Notice } from './notice.tsx'
import { link } from './route.ts'

/** Says that a new key looks like a misspelling of an own or inherited key. It is only a hint, so it hides errors. */
export function SimilarKey ({ tenant, collection, name }: Place & { name: string }) {
  const { value: similar } = useLoaded((signal) => findSimilarKey(name, (prefix) => withLargePage((limit) => (
    readKeys({ tenant, collection }, { inherit: 'true', values: 'false', prefix, limit }, { signal })))), [name])
  if (similar === undefined) return null
  return (
    <Notice kind='warning'>
      Did you mean the existing key <a href={link(['data', tenant, collection, similar])}>{similar}</a>?
    </Notice>
  )
}

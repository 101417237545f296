import type { Reach as ReachResponse } from '../../presentation/responses.ts'
import { call, url, type ApiError } from '../api/call.ts'
import { listText } from './text/format.ts'
import { countText } from '../../lib/amounts.ts'
import type { Place } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { Failure, Notice } from './notice.tsx'

type KeyReach = ReachResponse['keys'][number]

/** More keys would hide the rest of the page. */
const keysMax = 10

const noReach: ReachResponse = { shared: false, keys: [] }

/** Says which tenants inherit the keys and which override them. Shows nothing if none can inherit them. */
export function Reach ({ tenant, collection, keys }: Place & { keys: string[] }) {
  const { value: { shared, keys: found } = noReach, error } = useLoaded((signal) => (
    readReach({ tenant, collection }, keys.slice(0, keysMax), signal)), [JSON.stringify(keys.slice(0, keysMax))])
  if (found.length === 0) return <Failure error={error} />
  // Rings get every change, so a warning would appear each time.
  if (!shared && found.length === keys.length && found.every(({ overriddenByCount }) => overriddenByCount === 0)) {
    return <p class='reach muted'>{reachText(found)[0]}</p>
  }
  return (
    <Notice kind='warning'>
      <p><b>{shared ? `${tenant} shares ${collection}.` : `The rings of ${tenant} inherit ${collection}.`}</b></p>
      {found.map((reach) => <p key={reach.key}>{keys.length > 1 && `${reach.key}: `}{reachText([reach])}</p>)}
      {keys.length > found.length && <p>and {countText(keys.length - found.length, 'more key')}</p>}
    </Notice>
  )
}

/** Returns no keys if the collection is not shared and no ring inherits it. */
export async function readReach (
  { tenant, collection }: Place, keys: string[], signal?: AbortSignal
): Promise<ReachResponse> {
  try {
    const response = await call(url`tenants/${tenant}/collections/${collection}/reach`, { method: 'POST', body: JSON.stringify({ keys }), signal })
    const reach = await response.json() as ReachResponse
    const hasHeirs = reach.keys.some(({ reachesCount, overriddenByCount }) => reachesCount + overriddenByCount > 0)
    return reach.shared || hasHeirs ? reach : noReach
  } catch (error) {
    // The write creates the collection or the tenant, or reports the rejected credentials itself.
    if ([401, 404].includes((error as ApiError).status)) return noReach
    throw error
  }
}

export function reachText (found: KeyReach[]): string[] {
  return found.map(({ reaches, reachesCount, overriddenBy, overriddenByCount }) => (
    `This change reaches ${reachesCount === 0 ? 'no other tenant' : listText(reaches, reachesCount)}.` +
    (overriddenByCount === 0 ? '' : ` It is overridden in ${listText(overriddenBy, overriddenByCount)}.`)))
}

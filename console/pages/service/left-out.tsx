import { groupLeftOut, leftOutName, type LeftOutGroup } from '../../../presentation/left-out.ts'
import type { LeftOut } from '../../../presentation/responses.ts'
import { ApiError, get, url } from '../../api/call.ts'
import { useLoaded } from '../../api/load.ts'
import { Notice } from '../../parts/notice.tsx'

const updateSeconds = 10

/** Longer lists would hide the rest of the page. */
const groupsMax = 5
const itemsMax = 8

/** The changes from Git that are not in effect in a service. Shows nothing if there are none. */
export function LeftOutNotice ({ roots }: { roots: string[] }) {
  const { value, error } = useLoaded(async (signal) => {
    const lists = await Promise.all(roots.map((root) => (
      get<LeftOut>(`${url`tenants/${root}/left-out`}?inherit=true`, signal))))
    // A default reaches several environments.
    const items = new Map(lists.flatMap((list) => list.items).map((item) => [JSON.stringify(item), item]))
    return { groups: groupLeftOut([...items.values()]), gaps: lists.flatMap(({ gaps }) => gaps) }
  }, [roots.join('\n')], updateSeconds)
  // During an upgrade, a load balancer can send the request to a node of 0.4.0.
  const isFailed = error !== undefined && !(error instanceof ApiError && error.code === 'ROUTE_NOT_FOUND')
  const gaps = [...new Set(value?.gaps), ...isFailed ? [error.message] : []]
  const groups = value?.groups ?? []
  const unlisted = groups.slice(groupsMax).flatMap(({ items }) => items).length
  return (
    <>
      {groups.length > 0 && (
        <div class='notice warning left-out' role='note' aria-label='Left out'>
          <p><b>Changes from Git are not in effect</b></p>
          {groups.slice(0, groupsMax).map((group) => <Group key={group.title} {...group} />)}
          {unlisted > 0 && <p>and {unlisted} more</p>}
        </div>
      )}
      {gaps.length > 0 && <Notice kind='warning'>The comparison with Git is incomplete. {gaps.join(' ')}</Notice>}
    </>
  )
}

function Group ({ title, advice, items }: LeftOutGroup) {
  const names = items.slice(0, itemsMax).map(leftOutName)
  return (
    <section>
      <p>{title}</p>
      <ul>
        {names.map((name) => <li key={name}><code>{name}</code></li>)}
        {items.length > itemsMax && <li>and {items.length - itemsMax} more</li>}
      </ul>
      <p class='muted'>{advice}</p>
    </section>
  )
}

import { groupLeftOut, leftOutName } from '../../../presentation/left-out.ts'
import type { LeftOut } from '../../../presentation/responses.ts'
import { ApiError, get, url } from '../../api/call.ts'
import { useLoaded } from '../../api/load.ts'
import { Notice } from '../../parts/notice.tsx'

const updateSeconds = 10

/** Longer lists would hide the rest of the page. */
const groupsMax = 5
const itemsMax = 8

const keyKinds = [
  { temporary: false, title: 'Keys that are not in Git', advice: 'Commit them, or delete them.' },
  { temporary: true, title: 'Temporary values', advice: 'They end with their TTL or lease.' },
]

/** The differences between a service and Git. Shows nothing if there are none. */
export function LeftOutNotice ({ roots }: { roots: string[] }) {
  const { value, error } = useLoaded(async (signal) => {
    const lists = await Promise.all(roots.map((root) => (
      get<LeftOut>(`${url`tenants/${root}/left-out`}?inherit=true&summary=true`, signal))))
    // A default reaches several environments.
    return {
      groups: groupLeftOut(distinct(lists.flatMap(({ items }) => items))),
      keys: distinct(lists.flatMap(({ countedKeys = [] }) => countedKeys)),
      gaps: lists.flatMap(({ gaps }) => gaps),
    }
  }, [roots.join('\n')], updateSeconds)
  // During an upgrade, a load balancer can send the request to a node of 0.4.0.
  const isFailed = error !== undefined && !(error instanceof ApiError && error.code === 'ROUTE_NOT_FOUND')
  const gaps = [...new Set(value?.gaps), ...isFailed ? [error.message] : []]
  const groups = value?.groups ?? []
  const keys = value?.keys ?? []
  const unlisted = groups.slice(groupsMax).flatMap(({ items }) => items).length
  return (
    <>
      {groups.length + keys.length > 0 && (
        <div class='notice warning left-out' role='note' aria-label='Left out'>
          <p><b>{groups.length > 0 ? 'Changes from Git are not in effect' : 'The values differ from Git'}</b></p>
          {groups.slice(0, groupsMax).map(({ title, advice, items }) => (
            <Group key={title} title={title} advice={advice} names={items.map(leftOutName)} isComplete />
          ))}
          {unlisted > 0 && <p>and {unlisted} more</p>}
          {keyKinds.map(({ temporary, title, advice }) => (
            <Group
              key={title} title={title} advice={advice}
              names={keys.filter((each) => each.temporary === temporary).map(leftOutName)}
            />
          ))}
        </div>
      )}
      {gaps.length > 0 && <Notice kind='warning'>The comparison with Git is incomplete. {gaps.join(' ')}</Notice>}
    </>
  )
}

function distinct<Item> (items: Item[]): Item[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()]
}

interface GroupProps {
  title: string
  advice: string
  names: string[]
  /** False if the node can have omitted names, so that their number is unknown. */
  isComplete?: boolean
}

function Group ({ title, advice, names, isComplete = false }: GroupProps) {
  if (names.length === 0) return null
  return (
    <section>
      <p>{title}</p>
      <ul>
        {names.slice(0, itemsMax).map((name) => <li key={name}><code>{name}</code></li>)}
        {names.length > itemsMax && <li>and {isComplete && names.length - itemsMax} more</li>}
      </ul>
      <p class='muted'>{advice}</p>
    </section>
  )
}

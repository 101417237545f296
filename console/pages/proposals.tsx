import { useLoaded } from '../api/load.ts'
import { isActive, readBothKinds } from '../api/proposals.ts'
import { Failure } from '../parts/notice.tsx'
import { ProposalList } from '../parts/proposal-list.tsx'
import { link } from '../parts/route.ts'

const updateSeconds = 5
const endedMax = 10

/** The proposals and rollouts that the caller can see, newest first. The active ones come before the others. */
export function ProposalsPage ({ query }: { query: URLSearchParams }) {
  const selection = Object.fromEntries(query)
  const { tenant = '', all = '' } = selection
  const { value: page, error } = useLoaded(async (signal) => {
    const { items, next } = await readBothKinds(selection, signal)
    if (all === 'true' || next !== null || 'before' in selection) return { items, next, ended: [] }
    const newest = await readBothKinds({ ...selection, all: 'true' }, signal)
    const others = newest.items.filter((each) => !items.some(({ id }) => id === each.id))
    const ended = others.filter((each) => !isActive(each)).sort((a, b) => b.updatedAt.localeCompare(a.updatedAt))
    // For the node, a rollout is no longer active while its last write is watched.
    return { items: [...others.filter(isActive), ...items], next, ended: ended.slice(0, endedMax) }
  }, [], updateSeconds)
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    location.hash = link(['proposals'], { all, tenant: String(new FormData(event.currentTarget as HTMLFormElement).get('tenant')) })
  }
  return (
    <>
      <h1>Proposals and rollouts</h1>
      <form class='toolbar' onSubmit={onSubmit}>
        <nav class='tabs' aria-label='States'>
          <a class='button' href={link(['proposals'], { tenant })} aria-current={all === 'true' ? undefined : 'page'}>Current</a>
          <a class='button' href={link(['proposals'], { tenant, all: 'true' })} aria-current={all === 'true' ? 'page' : undefined}>All</a>
        </nav>
        <input type='search' name='tenant' aria-label='Tenant' placeholder='Tenant' defaultValue={tenant} spellcheck={false} autocapitalize='off' />
        <button>Filter</button>
      </form>
      <Failure error={error} />
      {page?.items.length === 0 && (
        <p class='panel empty'>
          <b>No {all === 'true' ? '' : 'active '}proposals or rollouts{tenant && ` for ${tenant}`}.</b>{' '}
          A proposal waits for a second person. A rollout tries a change on a few instances, and takes it back if
          they fail. To start either, edit a value.
        </p>
      )}
      {page !== undefined && page.items.length > 0 && <ProposalList label='Proposals and rollouts' proposals={page.items} />}
      {page?.next != null && (
        <div class='actions'><a class='button' href={link(['proposals'], { ...selection, before: String(page.next) })}>Show older ones</a></div>
      )}
      {page !== undefined && page.ended.length > 0 && <><h2>Recently ended</h2><ProposalList label='Recently ended' proposals={page.ended} /></>}
    </>
  )
}

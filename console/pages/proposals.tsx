import { useLoaded } from '../api/load.ts'
import { readProposals, type ProposalKind } from '../api/proposals.ts'
import { Failure } from '../parts/notice.tsx'
import { ProposalList } from '../parts/proposal-list.tsx'
import { link } from '../parts/route.ts'

const updateSeconds = 5

const texts = {
  proposals: { title: 'Proposals', purpose: 'A proposal is a change that waits for a second person. To make one, edit a value and select Propose.' },
  rollouts: { title: 'Rollouts', purpose: 'A rollout tries a change on a few instances of each program first, and takes it back after a failure. To start one, add stages to a change.' },
}

/** The proposals or the rollouts that the caller can see, newest first. */
export function ProposalsPage ({ kind, query }: { kind: ProposalKind, query: URLSearchParams }) {
  const selection = Object.fromEntries(query)
  const { tenant = '', all = '' } = selection
  const { title, purpose } = texts[kind]
  const { value: page, error } = useLoaded((signal) => readProposals(kind, selection, signal), [], updateSeconds)
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    location.hash = link([kind], { all, tenant: String(new FormData(event.currentTarget as HTMLFormElement).get('tenant')) })
  }
  return (
    <>
      <h1>{title}</h1>
      <form class='toolbar' onSubmit={onSubmit}>
        <nav class='tabs' aria-label='States'>
          <a class='button' href={link([kind], { tenant })} aria-current={all === 'true' ? undefined : 'page'}>Active</a>
          <a class='button' href={link([kind], { tenant, all: 'true' })} aria-current={all === 'true' ? 'page' : undefined}>All</a>
        </nav>
        <input type='search' name='tenant' aria-label='Tenant' placeholder='Tenant' defaultValue={tenant} spellcheck={false} autocapitalize='off' />
        <button>Filter</button>
      </form>
      <Failure error={error} />
      {page?.items.length === 0 && (
        <p class='panel empty'><b>No {all === 'true' ? '' : 'active '}{kind}{tenant && ` for ${tenant}`}.</b> {purpose}</p>
      )}
      {page !== undefined && page.items.length > 0 && <ProposalList label={title} proposals={page.items} />}
      {page?.next != null && (
        <div class='actions'><a class='button' href={link([kind], { ...selection, before: String(page.next) })}>Older {kind}</a></div>
      )}
    </>
  )
}

import { useRef } from 'preact/hooks'
import type { TenantPage } from '../../presentation/responses.ts'
import { get } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { useLoaded } from '../api/load.ts'
import { useProtections } from '../api/protections.ts'
import { FirstStep } from '../parts/first-step.tsx'
import { Notice } from '../parts/notice.tsx'
import { FreezeNotice } from '../parts/restrictions.tsx'
import { ClusterFaults, ConsumerTrouble } from './overview/trouble.tsx'
import { RecentWrites } from './overview/recent-writes.tsx'
import { Waiting } from './overview/waiting.tsx'

/** The first page: freezes, decisions that wait for the caller, consumers with problems, and the latest changes. */
export function OverviewPage () {
  const { admin, read } = useCaller()
  const { list: { freezes }, error } = useProtections()
  const isEmpty = useIsEmpty(read.length > 0)
  if (isEmpty) return <>{admin && <ClusterFaults />}<FirstStep /></>
  return (
    <>
      <h1>Overview</h1>
      <FreezeNotice freezes={freezes} isWhole />
      {error !== undefined && <Notice kind='warning'>The list of freezes can be outdated. {error.message}</Notice>}
      {admin && <ClusterFaults />}
      {read.length === 0
        ? <p class='panel empty'>You cannot read any tenant. To see proposals, changes and consumers, you need the role read.</p>
        : isEmpty === false && (
          <div class='overview'>
            <div><Waiting /><ConsumerTrouble /></div>
            <RecentWrites />
          </div>
        )}
    </>
  )
}

/** Returns true until the caller sees a tenant, and undefined before the first response. */
function useIsEmpty (mayRead: boolean): boolean | undefined {
  const isEmpty = useRef(mayRead)
  const { value, error } = useLoaded(async (signal) => {
    if (!isEmpty.current) return false
    const { tenants, next } = await get<TenantPage>('tenants?limit=1', signal)
    isEmpty.current = tenants.length === 0 && next === null
    return isEmpty.current
  }, [], 3)
  // The parts of the page report the error.
  return error === undefined ? value : false
}

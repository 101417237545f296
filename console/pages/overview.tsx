import { useCaller } from '../api/caller.ts'
import { useProtections } from '../api/protections.ts'
import { Notice } from '../parts/notice.tsx'
import { FreezeNotice } from '../parts/restrictions.tsx'
import { ClusterFaults, ConsumerTrouble } from './overview/trouble.tsx'
import { RecentWrites } from './overview/recent-writes.tsx'
import { Waiting } from './overview/waiting.tsx'

/** The first page: freezes, decisions that wait for the caller, consumers with problems, and the latest changes. */
export function OverviewPage () {
  const { admin, read } = useCaller()
  const { list: { freezes }, error } = useProtections()
  return (
    <>
      <h1>Overview</h1>
      <FreezeNotice freezes={freezes} isWhole />
      {error !== undefined && <Notice kind='warning'>The list of freezes can be outdated. {error.message}</Notice>}
      {admin && <ClusterFaults />}
      {read.length === 0
        ? <p class='panel empty'>You cannot read any tenant. To see proposals, changes and consumers, you need the role read.</p>
        : (
          <div class='overview'>
            <div><Waiting /><ConsumerTrouble /></div>
            <RecentWrites />
          </div>
          )}
    </>
  )
}

import { useCaller } from '../api/caller.ts'
import { ClusterFaults, ConsumerTrouble } from './overview/trouble.tsx'
import { RecentWrites } from './overview/recent-writes.tsx'
import { Waiting } from './overview/waiting.tsx'

/** The first page: decisions that wait for the caller, consumers with problems, and the latest changes. */
export function OverviewPage () {
  const { admin, read } = useCaller()
  return (
    <>
      <h1>Overview</h1>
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

import { isCaught } from '../../presentation/caught.ts'
import { ApiError } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { useLoaded } from '../api/load.ts'
import { readReachedRollouts, readRoots, type ReachedRollout } from '../api/reached.ts'
import { Cause } from './cause.tsx'
import { Commit } from './commit.tsx'
import { Moment } from './moment.tsx'
import { Failure } from './notice.tsx'
import { link } from './route.ts'

const tones: Partial<Record<ReachedRollout['state'], string>> = { running: 'active', paused: 'warning', aborted: 'warning' }

/** A rollout that also changes tenants which the caller cannot read. */
export function ReachedRolloutCard ({ rollout }: { rollout: ReachedRollout }) {
  const { id, state, author, message, updatedAt, keys, hasMoreKeys, reason, canaries } = rollout
  const [label, tone] = isCaught(rollout) ? ['caught', 'good'] : [state, tones[state] ?? 'neutral']
  return (
    <article class='panel card'>
      <div class='card-head'>
        <h3><span class={`pill tone-${tone}`}>{label}</span> {message} <span class='muted'>#{id}</span></h3>
        <Moment time={updatedAt} />
        <small class='muted'>{author ?? 'anonymous'}<Commit of={rollout} hasLink isBrief /></small>
      </div>
      {reason !== undefined && <div class='card-foot'><Cause rollout={rollout} canaries={canaries} /></div>}
      {keys.map(({ tenant, collection, key, from }, at) => (
        <div class='difference' key={at}>
          <span class='difference-head'>
            <code>{collection}{key !== undefined && ` › ${key}`}</code>{' '}
            <span class='muted'>{from !== tenant && `from ${from}, `}reaches <a class='inline' href={link(['data', tenant])}>{tenant}</a></span>
          </span>
        </div>
      ))}
      {hasMoreKeys && <span class='card-foot'>and more keys</span>}
    </article>
  )
}

/** Replaces the page of a proposal that could not be loaded, if a part of it reaches a tenant of the caller. */
export function ReachedPart ({ id, error }: { id: string, error: Error | undefined }) {
  const caller = useCaller()
  const isHidden = error instanceof ApiError && error.code === 'PROPOSAL_NOT_FOUND'
  const found = useLoaded(async (signal) => (
    isHidden ? await readReachedRollouts(await readRoots(caller, signal), { id }, signal) : undefined
  ), [isHidden], 10)
  const [rollout] = found.value ?? []
  if (!isHidden || found.value?.length === 0) return <Failure error={error} />
  if (rollout === undefined) return <Failure error={found.error} />
  return (
    <div class='review'>
      <h1>Your part of #{id}</h1>
      <p class='muted'>Its details and actions need the role read on all tenants that it changes.</p>
      <ReachedRolloutCard rollout={rollout} />
    </div>
  )
}

/* Describes a rollout to a caller who may know only the keys that reach its tenants. */
import { shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { isRolling } from '../../model/proposal-record.ts'
import { commitText, withCommitLink } from '../../presentation/commit-text.ts'
import type { ReachedRollout } from '../../presentation/reached-rollout.ts'
import { nameOf } from '../api/item.ts'
import { styled } from '../terminal/guard.ts'
import { timeText } from '../terminal/time.ts'
import { keyWords } from '../api/target.ts'

export function describeReachedRollout (rollout: ReachedRollout): string {
  const { id, state, author, message, updatedAt, commit, reason } = rollout
  const parts = [`rollout ${id}`, timeText(updatedAt), author, state]
  const head = parts.filter((part) => part !== undefined).join('  ')
  const lines = [
    ...message === undefined ? [] : [`"${message}"`],
    ...commit === undefined ? [] : [withCommitLink(commitText(rollout)!, rollout)],
    ...keyLines(rollout),
    ...isRolling(rollout) ? waysOut(rollout) : [],
    ...state === 'aborted' ? ['The trial has ended, and its values were not stored.'] : [],
    ...reason === undefined ? [] : [`Reason: ${reason}`],
  ]
  return `${[styled('bold', escapeLine(head)), ...lines.map(escapeLine)].join('\n')}\n`
}

/** Returns lines such as `on trial: acme/web/env/WORKERS (from acme)`. */
export function keyLines (rollout: ReachedRollout): string[] {
  const label = isRolling(rollout) ? 'on trial' : 'was on trial'
  const names = rollout.keys.map(({ tenant, collection, key, from }) => {
    const name = `${nameOf(tenant, collection, key)}${key === undefined ? '/' : ''}`
    return from === tenant ? name : `${name} (from ${from})`
  })
  if (rollout.hasMoreKeys) names.push('more keys')
  return names.map((name) => `${label}: ${name}`)
}

function waysOut (rollout: ReachedRollout): string[] {
  const { state, tenants, keys } = rollout
  const effect = state === 'paused' ? 'keep its values during the pause' : 'run with its values'
  const fact = `Its canaries ${effect}, and can be instances of ${shortList(tenants)}.`
  const lines = [fact, abortHint(rollout)]
  for (const tenant of tenants) {
    const first = keys.find((each) => each.tenant === tenant && each.key !== undefined)
    if (first === undefined) continue
    const words = keyWords({ tenant, collection: first.collection }, first.key!)
    const command = `changewell put ${words} VALUE --emergency REASON`
    lines.push(`An own value takes your instances out of the trial: ${command}`)
  }
  return lines
}

function abortHint ({ id, author, keys }: ReachedRollout): string {
  const sources = [...new Set(keys.map(({ from }) => from))]
  const tenants = sources.length === 0
    ? 'its tenants'
    : `${shortList(sources)} and any other tenant of the rollout`
  const alternative = author === undefined ? '' : ` Without it, ask ${author}.`
  return `"changewell rollouts abort ${id}" takes the values back. ` +
    `It needs the role write, propose or approve on ${tenants}.${alternative}`
}

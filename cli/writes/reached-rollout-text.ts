/* Describes a rollout to a caller who may know only the keys that reach its tenant. */
import { shortList } from '../../lib/amounts.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { shellWord } from '../../lib/shell-word.ts'
import { isRolling } from '../../model/proposal-record.ts'
import { commitText, withCommitLink } from '../../presentation/commit-text.ts'
import { nameOf } from '../api/item.ts'
import type { ReachedRollout } from '../api/tenant-rollouts.ts'
import { styled } from '../terminal/guard.ts'
import { timeText } from '../terminal/time.ts'

export function describeReachedRollout (rollout: ReachedRollout, tenant: string): string {
  const { id, state, author, message, updatedAt } = rollout
  const head = [`rollout ${id}`, timeText(updatedAt), author, state].filter((part) => part !== undefined).join('  ')
  const lines = [
    ...message === undefined ? [] : [`"${message}"`],
    ...rollout.commit === undefined ? [] : [withCommitLink(commitText(rollout)!, rollout)],
    ...keyLines(rollout, tenant),
    ...isRolling(rollout) ? waysOut(rollout, tenant) : [],
    ...state === 'aborted' ? ['The trial has ended, and its values were taken back.'] : [],
  ]
  return `${[styled('bold', escapeLine(head)), ...lines.map(escapeLine)].join('\n')}\n`
}

/** Returns lines such as `on trial: acme/web/env/WORKERS (from acme)`. */
export function keyLines (rollout: ReachedRollout, tenant: string): string[] {
  const label = isRolling(rollout) ? 'on trial' : 'was on trial'
  const names = rollout.keys.map(({ collection, key, from }) => (
    `${nameOf(tenant, collection, key)}${key === undefined ? '/' : ''}${from === tenant ? '' : ` (from ${from})`}`))
  return [...names, ...rollout.hasMoreKeys ? ['more keys'] : []].map((name) => `${label}: ${name}`)
}

function waysOut ({ id, state, author, keys }: ReachedRollout, tenant: string): string[] {
  const sources = [...new Set(keys.map(({ from }) => from))]
  const roles = `the role write, propose or approve on ${sources.length === 0 ? 'its tenants' : `${shortList(sources)} and any other tenant of the rollout`}`
  const first = keys.find(({ key }) => key !== undefined)
  const names = first && [`${tenant}/${first.collection.replaceAll('/', '%2F')}`, first.key!].map(shellWord).join(' ')
  return [
    `Its canaries ${state === 'paused' ? 'keep its values during the pause' : 'run with its values'}, and can be instances of ${tenant}.`,
    `"changewell rollouts abort ${id}" takes the values back. It needs ${roles}.${author === undefined ? '' : ` Without it, ask ${author}.`}`,
    ...first ? [`An own value takes your instances out of the trial: changewell put ${names} VALUE --emergency REASON`] : [],
  ]
}

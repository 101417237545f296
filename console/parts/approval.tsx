import { authorText, bypassText } from '../../presentation/author-text.ts'
import type { Change } from '../api/change.ts'
import { Commit } from './commit.tsx'
import { Notice } from './notice.tsx'
import { link } from './route.ts'
import { toMarkers } from './text/invisible.ts'

export function approverText ({ approver, approverRoot }: Pick<Change, 'approver' | 'approverRoot'>): string | undefined {
  return authorText(approver, approverRoot === undefined ? {} : { root: approverRoot })
}

/** Returns the proposal or rollout behind a change, or null for a direct write. */
function originOf (change: Change): { text: string, href: string } | null {
  const { proposal, rollout, undoneProposal } = change
  if (change.automatic === true) {
    const id = String(undoneProposal ?? rollout)
    return { text: `the cluster takes back rollout ${id}`, href: link(['rollouts', id]) }
  }
  if (proposal !== undefined) {
    return { text: `proposal ${proposal}, approved by ${approverText(change)}`, href: link(['proposals', String(proposal)]) }
  }
  if (undoneProposal !== undefined) return { text: `takes back #${undoneProposal}`, href: link(['proposals', String(undoneProposal)]) }
  return rollout === undefined ? null : { text: `rollout ${rollout}`, href: link(['rollouts', String(rollout)]) }
}

export function hasOrigin (change: Change): boolean {
  return originOf(change) !== null || change.commit !== undefined
}

/** Says that a change was an emergency, or that its stages were skipped. Shows nothing for other changes. */
export function Bypass ({ change, isBrief = false }: { change: Change, isBrief?: boolean }) {
  const text = bypassText(change)
  if (text === undefined) return null
  return isBrief ? <><span class='badge delete' title={toMarkers(text)}>{text}</span> </> : <Notice kind='warning'><b>{text}</b></Notice>
}

/** Names the proposal, the approver and the commit of a change. Shows nothing for a direct write. */
export function Approval ({ change, hasLink = false }: { change: Change, hasLink?: boolean }) {
  const origin = originOf(change)
  const commit = <Commit of={change} hasLink={hasLink} />
  if (origin === null) return commit
  const classes = `approval ${change.approver === undefined ? '' : 'approved'}`
  if (hasLink) return <> <a class={classes} href={origin.href}>{origin.text}</a>{commit}</>
  return <> <span class={classes}>{origin.text}</span>{commit}</>
}

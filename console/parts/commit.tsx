import type { CommitFields } from '../../model/commit.ts'
import { commitLink, commitName, commitText, isPushed } from '../../presentation/commit-text.ts'
import { toMarkers } from './text/invisible.ts'

interface Props {
  of: CommitFields
  hasLink?: boolean
  /** For lists: only a check sign and the title say that CI confirms the commit. The default without a link. */
  isBrief?: boolean
}

/** Names the commit of a change or a proposal. The author has chosen the link, so its title shows the address. */
export function Commit ({ of, hasLink = false, isBrief = !hasLink }: Props) {
  const text = commitText(of)
  if (text === undefined) return null
  const classes = `approval commit ${isPushed(of) ? 'pushed' : ''}`
  const href = hasLink ? commitLink(of) : undefined
  const shown = isBrief ? commitName(of.commit!) : text
  const title = toMarkers(text)
  if (href === undefined) return <> <span class={classes} title={title}>{shown}</span></>
  return <> <a class={classes} href={href} title={`${title}\n${href}`} target='_blank' rel='noopener noreferrer'>{shown}</a></>
}

import type { CommitFields } from '../../model/commit.ts'
import { commitLink, commitName, commitText, isPushed } from '../../presentation/commit-text.ts'

interface Props {
  of: CommitFields
  hasLink?: boolean
  /** Only the title then says whether CI confirms the commit. */
  isBrief?: boolean
}

/** Names the commit of a change or a proposal. The author has chosen the link, so its title shows the address. */
export function Commit ({ of, hasLink = false, isBrief = false }: Props) {
  const text = commitText(of)
  if (text === undefined) return null
  const classes = `approval commit ${isPushed(of) ? 'pushed' : ''}`
  const href = hasLink ? commitLink(of) : undefined
  const shown = isBrief ? commitName(of.commit!) : text
  if (href === undefined) return <> <span class={classes} title={text}>{shown}</span></>
  return <> <a class={classes} href={href} title={`${text}\n${href}`} target='_blank' rel='noopener noreferrer'>{shown}</a></>
}

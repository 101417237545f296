import type { CommitFields } from '../../model/commit.ts'
import { commitLink, commitText, isPushed } from '../../presentation/commit-text.ts'

/** Names the commit of a change or a proposal. The author has chosen the link, so its title shows the address. */
export function Commit ({ of, hasLink = false }: { of: CommitFields, hasLink?: boolean }) {
  const text = commitText(of)
  if (text === undefined) return null
  const classes = `approval commit ${isPushed(of) ? 'pushed' : ''}`
  const href = hasLink ? commitLink(of) : undefined
  if (href === undefined) return <> <span class={classes} title={of.commit}>{text}</span></>
  return <> <a class={classes} href={href} title={href} target='_blank' rel='noopener noreferrer'>{text}</a></>
}

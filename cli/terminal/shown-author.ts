import { stdout } from 'node:process'
import { authorText, type Responsible } from '../../presentation/author-text.ts'

/** Returns an identity, and on a terminal also the people behind it. Scripts compare the identity alone. */
export function shownAuthor (identity: string | undefined, responsible: Responsible): string | undefined {
  return stdout.isTTY ? authorText(identity, responsible) : identity
}

import { tokenize, type Token } from '@humanwhocodes/momoa'
import { LineError } from './line-error.ts'

/**
 * Removes comments and trailing commas from JSON text. All other tokens stay on their lines. Does not check the syntax.
 *
 * @throws LineError
 */
export function removeComments (text: string): string {
  const tokens = tokensOf(text)
  const isComment = ({ type }: Token): boolean => type.endsWith('Comment')
  const trailingCommas = new Set(tokens.filter((token) => !isComment(token)).filter(({ type }, index, all) => (
    type === 'Comma' && /^RBra/.test(all[index + 1]?.type ?? '') && !/^LBra/.test(all[index - 1]?.type ?? ''))))
  let [result, at] = ['', 0]
  for (const token of tokens) {
    if (!isComment(token) && !trailingCommas.has(token)) continue
    const { start, end } = token.loc
    result += text.slice(at, start.offset) + text.slice(start.offset, end.offset).replace(/[^\n]+/g, ' ')
    at = end.offset
  }
  return result + text.slice(at)
}

function tokensOf (text: string): Token[] {
  try {
    return tokenize(text, { mode: 'jsonc' })
  } catch (error) {
    const { message, offset = 0 } = error as Error & { offset?: number }
    throw new LineError(`invalid JSON: ${message.replace(/\.? \(\d+:\d+\)$/, '')}`, offset)
  }
}

/** Quotes a word for a command that the user can copy. */
export function shellWord (word: string): string {
  return /^[\w./%:@+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}

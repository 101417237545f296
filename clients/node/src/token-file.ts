import { readFile } from 'node:fs/promises'
import { ChangewellError, messageOf } from './error.ts'

/**
 * Returns a function that reads the token in a file. A program that replaces the file can leave it missing or empty for
 * a moment, so the function then returns the last token.
 */
export function tokenReader (path: string): () => Promise<string> {
  let last: string | null = null
  let reading: Promise<string> | null = null
  async function read (): Promise<string> {
    try {
      const token = (await readFile(path, 'utf8')).trim()
      if (token === '') throw new Error('the file is empty')
      if (!/^[!-~]+$/.test(token)) throw new Error('the file must contain only the token, as one line of ASCII text')
      last = token
    } catch (error) {
      const message = `The token in ${path} cannot be read: ${messageOf(error)}`
      if (last === null) throw new ChangewellError({ code: 'UNREACHABLE', message })
    }
    return last
  }
  // The replicas of a controller report at the same moment, and so share one read.
  return () => (reading ??= read().finally(() => { reading = null }))
}

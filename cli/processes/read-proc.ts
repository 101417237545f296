import { readFileSync } from 'node:fs'

/** Returns an empty text if the process has ended, or belongs to another user. */
export function readProc (path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'latin1')
  } catch {
    return ''
  }
}

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { project } from './project.ts'

export interface SourceEdit {
  /** Path relative to the project's root. */
  file: string
  /** The text to replace. It must occur in the file exactly once. */
  find: string
  replace: string
}

/**
 * Returns the new text of each edited file, by relative path. Changes no file.
 *
 * @throws Error when the text to replace does not occur exactly once
 */
export function editedSources (edits: readonly SourceEdit[]): Map<string, string> {
  const sources = new Map<string, string>()
  for (const { file, find, replace } of edits) {
    const parts = (sources.get(file) ?? readFileSync(join(project, file), 'utf8')).split(find)
    if (parts.length !== 2) throw new Error(`expected "${find}" once in ${file}, found it ${parts.length - 1} times`)
    sources.set(file, parts.join(replace))
  }
  return sources
}

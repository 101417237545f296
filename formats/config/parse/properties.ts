import { parseLines, type Comment, type Pair } from 'dot-properties'
import type { Document } from './documents.ts'
import { firstInvisible, invisible } from './invisible.ts'
import { LineError, type Warn } from './line-error.ts'
import type { Members } from './tree.ts'

/** An invisible character at the start of a value, or of one of its lines. */
const falseSpace = new RegExp(`^[ \\t]*${invisible}`, 'mu')

/** Returns the documents of a Java .properties file. As in Spring Boot, the comment `#---` starts a new document. */
export function parseProperties (text: string, warn: Warn): Document[] {
  // Java accepts any line, so it would read both as keys without values.
  const conflict = /^(<{7}|>{7}) /m.exec(text)
  if (conflict !== null) throw new LineError('the file has a marker of a merge conflict. Resolve the conflict.', conflict.index)
  if (/^[^\s=:#!]+\.properties$/.test(text)) {
    throw new LineError('the file contains only a path, like a link that Git has checked out as text. Set core.symlinks to true.', 0)
  }
  const parts: Array<Array<Required<Pair>>> = [[]]
  for (const line of parseLines(text, true)) {
    if (line.type === 'PAIR') parts.at(-1)!.push(line as Required<Pair>)
    if (line.type === 'COMMENT' && /^[#!]---\s*$/.test((line as Comment).comment)) parts.push([])
  }
  const documents = parts.filter((pairs) => pairs.length > 0)
    .map((pairs) => ({ offset: pairs[0]!.range[0], read: () => membersOf(text, pairs, warn) }))
  return documents.length > 0 ? documents : [{ offset: 0, read: () => new Map() }]
}

function membersOf (text: string, pairs: Array<Required<Pair>>, warn: Warn): Members {
  const members: Members = new Map()
  for (const { key, value, range: [start, keyEnd, valueStart, end] } of pairs) {
    // Java rejects such an escape, but the library only removes the backslash.
    if (/\\u(?![\da-fA-F]{4})/.test(text.slice(start, end).replaceAll('\\\\', ''))) {
      throw new LineError('\\u must be followed by four hexadecimal digits. Write a backslash as \\\\.', start)
    }
    const code = firstInvisible(text.slice(start, keyEnd) + (falseSpace.exec(text.slice(valueStart, end))?.[0] ?? ''))
    if (code !== null) warn(`the space ${code} is read as text. Replace it with an ordinary space, or write \\u${code.slice(2)}.`, start)
    if (members.has(key)) warn(`${JSON.stringify(key)} is set more than once, and the last value is used. Remove the others.`, start)
    members.set(key, JSON.stringify(value))
  }
  // The order of the properties has no meaning, so a different order must not count as a change.
  return new Map([...members].sort(([a], [b]) => a < b ? -1 : 1))
}

import { readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { dirname, join, relative } from 'node:path'

/** `file:line:column` in a stack trace, or the same three values in the diagnostics of tap. */
const locations = /(?:[^\s(]*\/)?(\.cache\/tests\/\S+\.js)(:|\s+lineNumber: )(\d+)(:|\s+columnNumber: )(\d+)/g

/**
 * Replaces the locations in test bundles with those in the source files. The option `--enable-source-maps` would do the
 * same, but it slows down the start of every test file.
 */
export function withSourceLocations (report, project) {
  const maps = new Map()
  return report.replace(locations, (location, bundle, beforeLine, line, beforeColumn, column) => {
    const path = join(project, bundle)
    if (!maps.has(path)) maps.set(path, readMap(path))
    const { originalSource, originalLine, originalColumn } = maps.get(path)?.findEntry(line - 1, column - 1) ?? {}
    if (originalSource === undefined) return location
    const source = relative(project, join(dirname(path), originalSource))
    return `${source}${beforeLine}${originalLine + 1}${beforeColumn}${originalColumn + 1}`
  })
}

function readMap (bundle) {
  try {
    return new SourceMap(JSON.parse(readFileSync(`${bundle}.map`, 'utf8')))
  } catch {
    // A test can print any path.
    return null
  }
}

/* Leads from the bundles in `dist` back to the sources. Decoding a source map would stall a node for too long. */
import { readFileSync } from 'node:fs'
import { builtFile } from './built-file.ts'

/** Written by tools/build-program.js. Each list has one item for each line of its bundle. */
export interface SourceLines {
  sources: string[]
  bundles: Record<string, { sourceIndexes: number[], lines: number[] } | undefined>
}

export interface Location {
  file: string
  /** Starts at 1. */
  line: number
}

/** The lengths have limits, because the message of an error can contain the text of a client. */
const frames = /^( +at (?:.{1,200} \(|async )?)(file:\S{1,1000}\.js):(\d+):\d+/gm

let ownLines: SourceLines | undefined

/** Replaces the locations in a stack trace with the source file and the line at which the statement starts. */
export function withSourceLines (stack: string): string {
  try {
    const folder = builtFile('').href
    return stack.replace(frames, (frame, start: string, url: string, line: string) => {
      if (!url.startsWith(folder)) return frame
      ownLines ??= JSON.parse(readFileSync(builtFile('source-lines.json'), 'utf8')) as SourceLines
      const source = sourceOf(ownLines, { file: url.slice(folder.length), line: Number(line) })
      return source === null ? frame : `${start}${source.file}:${source.line}`
    })
  } catch {
    // The trace matters more than its form, for example if the process cannot open more files.
    return stack
  }
}

/** Returns null for another file, and for code that the bundler has added. */
export function sourceOf ({ sources, bundles }: SourceLines, { file, line }: Location): Location | null {
  const bundle = bundles[file]
  if (bundle === undefined) return null
  const source = sources[bundle.sourceIndexes[line - 1] ?? -1]
  return source === undefined ? null : { file: source, line: bundle.lines[line - 1]! }
}

/** An error at a place in a text file. */
export class LineError extends Error {
  /** Position in the text, in characters. */
  readonly offset: number

  constructor (message: string, offset: number) {
    super(message)
    this.offset = offset
  }
}

/** Reports a place in a text file that other programs read differently. The offset is in characters. */
export type Warn = (message: string, offset: number) => void

/** Returns the line of a position. The first line is 1. */
export function lineOf (text: string, offset: number): number {
  let line = 1
  for (const ends = text.slice(0, offset).matchAll(/\r\n?|\n/g); ends.next().done !== true;) line++
  return line
}

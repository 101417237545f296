/** Replaces a part of a text. */
export interface Splice extends Span {
  text: string
}

/** Offsets in characters. `end` is the first one that does not belong to the span. */
export interface Span {
  start: number
  end: number
}

export function insertion (at: number, text: string): Splice {
  return { start: at, end: at, text }
}

export function removal (start: number, end: number): Splice {
  return { start, end, text: '' }
}

/** Gives the first span the text of the span `order[0]`, and so on. */
export function swaps (text: string, spans: Span[], order: number[]): Splice[] {
  return order.flatMap((from, to) => (
    from === to ? [] : { ...spans[to]!, text: text.slice(spans[from]!.start, spans[from]!.end) }))
}

export function lineStart (text: string, at: number): number {
  return at === 0 ? 0 : text.lastIndexOf('\n', at - 1) + 1
}

/** Returns the start of the line after the one in which a span ends. The text must end with a line break. */
export function nextLine (text: string, end: number): number {
  return text.indexOf('\n', end - 1) + 1
}

export function startsLine (text: string, at: number): boolean {
  const afterIndent = /(?<=(?:^|\n)[ \t]*)/y
  afterIndent.lastIndex = at
  return afterIndent.test(text)
}

/** Returns the white space at the start of the line that contains an offset. */
export function indentAt (text: string, at: number): string {
  const start = lineStart(text, at)
  return text.slice(start, skip(/[ \t]*/y, text, start))
}

/** Returns the start of the comments directly above an item that have its indentation, or else of the item. */
export function withComments (text: string, start: number): number {
  if (!startsLine(text, start)) return start
  const indent = indentAt(text, start)
  let top = start - indent.length
  while (top > 0) {
    const above = lineStart(text, top - 1)
    if (!text.startsWith(`${indent}#`, above) && !text.startsWith(`${indent}//`, above)) break
    top = above
  }
  return top + indent.length
}

/** Returns the end of the match of a sticky pattern at an offset, or the offset if nothing matches. */
export function skip (pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at
  return pattern.test(text) ? pattern.lastIndex : at
}

/** A line of a unified diff. `changed` is the part that differs from the matching line on the other side. */
export interface SplitLine {
  sign: string
  start: string
  changed: string
  end: string
}

const words = /[\p{L}\p{M}\p{N}]+|./gsu

/** Finds the changed words where added lines replace the same number of removed lines. */
export function splitLines (lines: string[]): SplitLine[] {
  const split = lines.map((line) => ({ sign: line[0]!, start: line.slice(1), changed: '', end: '' }))
  const signs = split.map(({ sign }) => sign).join('')
  for (const { 1: removed = '', 2: added = '', index } of signs.matchAll(/(-+)(\+*)/g)) {
    if (removed.length !== added.length) continue
    for (let at = index; at < index + removed.length; at++) splitPair(split[at]!, split[at + removed.length]!)
  }
  return split
}

function splitPair (removed: SplitLine, added: SplitLine): void {
  const [old, next] = [removed.start.match(words) ?? [], added.start.match(words) ?? []]
  const shorter = Math.min(old.length, next.length)
  let [head, tail] = [0, 0]
  while (head < shorter && old[head] === next[head]) head++
  while (head + tail < shorter && old.at(-1 - tail) === next.at(-1 - tail)) tail++
  if (head + tail === 0) return
  for (const [line, parts] of [[removed, old], [added, next]] as const) {
    line.start = parts.slice(0, head).join('')
    line.changed = parts.slice(head, parts.length - tail).join('')
    line.end = parts.slice(parts.length - tail).join('')
  }
}

import { stringOr } from '../../../model/json/json-text.ts'
import { jsonOf, type Tree } from '../parse/tree.ts'

/** For each wanted item, the index of the existing item that becomes it, or undefined for a new item. */
export type Matches = Array<number | undefined>

export function matchNames (existing: string[], wanted: Iterable<string>): Matches {
  const indexes = new Map(existing.map((name, index) => [name, index]))
  return [...wanted].map((name) => indexes.get(name))
}

/** Matches the items of two lists: equal ones, then objects with the same first field, then those in the same gap. */
export function matchItems (existing: Tree[], wanted: Tree[]): Matches {
  const matches: Matches = wanted.map(() => undefined)
  const free = new Set(existing.keys())
  function match (to: number, from: number | undefined): void {
    if (from !== undefined && free.delete(from)) matches[to] = from
  }
  const [old, next] = [existing.map(identityOf), wanted.map(identityOf)]
  // Without the common start and end, repeated items would look like moved ones.
  for (let at = 0; at < next.length && old[at] === next[at]; at++) match(at, at)
  for (let at = 1; at <= next.length && old.at(-at) === next.at(-at); at++) {
    if (matches.at(-at) === undefined) match(next.length - at, old.length - at)
  }
  for (const [from, to] of [[old, next], [existing.map(firstFieldOf), wanted.map(firstFieldOf)]] as const) {
    const candidates = new Map(from.map((id) => [id, [] as number[]]))
    for (const index of [...free].reverse()) candidates.get(from[index]!)!.push(index)
    for (const [at, id] of to.entries()) if (matches[at] === undefined && id !== '') match(at, candidates.get(id)?.pop())
  }
  let previous = -1
  for (const at of wanted.keys()) {
    if (matches[at] === undefined) match(at, previous + 1)
    previous = matches[at] ?? previous
  }
  return matches
}

function firstFieldOf (tree: Tree): string {
  return tree instanceof Map ? identityOf(new Map([...tree].slice(0, 1))) : ''
}

const strings = stringOr(/(?!)/)

/** Returns JSON text in which equal strings have the same escapes. */
function identityOf (tree: Tree): string {
  const json = jsonOf(tree)
  return json.includes('\\') ? json.replace(strings, (text) => JSON.stringify(JSON.parse(text))) : json
}

export function isSameTree (a: Tree, b: Tree): boolean {
  return identityOf(a) === identityOf(b)
}

/** The next change of a container. Each pass makes one kind of change, so that its splices never overlap. */
export type Step =
  | { type: 'move', order: number[] }
  /** The indexes of new items in the wanted list, by the existing item that they follow. -1 is the start. */
  | { type: 'insert', after: Map<number, number[]> }
  | { type: 'remove', indexes: number[] }

/** @param count the number of existing items */
export function nextStep (count: number, matches: Matches): Step {
  const kept = matches.filter((index) => index !== undefined)
  const isKept = new Set(kept)
  const indexes = [...Array(count).keys()]
  const remaining = kept.values()
  const order = indexes.map((index) => isKept.has(index) ? remaining.next().value! : index)
  if (order.some((from, to) => from !== to)) return { type: 'move', order }
  const after = new Map<number, number[]>()
  let previous = -1
  for (const [at, index] of matches.entries()) {
    if (index !== undefined) previous = index
    else if (after.has(previous)) after.get(previous)!.push(at)
    else after.set(previous, [at])
  }
  return after.size > 0 ? { type: 'insert', after } : { type: 'remove', indexes: indexes.filter((index) => !isKept.has(index)) }
}

/** One page of the own and inherited keys with a prefix, in their order. */
export interface NamePage {
  keys: Array<{ key: string }>
  next: string | null
}

/** Shorter words that differ in one letter are usually different words, such as `eu` and `es`. */
const wordLengthMin = 4

/**
 * Looks for an existing key of which a new key may be a misspelling. Returns undefined if the key itself exists. Reads
 * at most four pages, so it can miss a key in a large collection.
 */
export async function findSimilarKey (
  key: string, readPage: (prefix: string) => Promise<NamePage>
): Promise<string | undefined> {
  const characters = [...key]
  const lengths = new Set([0, Math.floor(characters.length / 2), Math.max(0, characters.length - 2), characters.length])
  const names: string[] = []
  for (const length of lengths) {
    const { keys, next } = await readPage(characters.slice(0, length).join(''))
    names.push(...keys.map((found) => found.key))
    if (next === null) break
  }
  return names.includes(key) ? undefined : names.find((name) => areSimilar(key, name))
}

/** Returns true if two keys differ only in case and separators, or by one typing error in a word. */
export function areSimilar (a: string, b: string): boolean {
  const [first, second] = [wordsOf(a), wordsOf(b)]
  if (spellingOf(first) === spellingOf(second)) return true
  if (first.length !== second.length || areLettered(a, b)) return false
  const [at, ...others] = [...first.keys()].filter((index) => first[index] !== second[index])
  return others.length === 0 && isTypo(first[at!]!, second[at!]!)
}

/** Returns true for siblings such as `zoneA` and `zoneB`. */
function areLettered (a: string, b: string): boolean {
  return a.slice(0, -1) === b.slice(0, -1) && [a, b].every((key) => /\p{Ll}\p{Lu}$/u.test(key))
}

/** A number is a word of its own. */
function wordsOf (key: string): string[] {
  return key.toLowerCase().match(/\d+|[^\d\s._-]+/g) ?? []
}

/** Keeps the borders of numbers, because `1.10` is not `11.0`. */
function spellingOf (words: string[]): string {
  return words.map((word) => isNumber(word) ? `${word} ` : word).join('')
}

function isNumber (word: string): boolean {
  return /^\d/.test(word)
}

/** Returns true if one letter is added, missing or replaced, or if two neighbours are swapped. */
function isTypo (a: string, b: string): boolean {
  if (isNumber(a) || isNumber(b) || Math.max(a.length, b.length) < wordLengthMin) return false
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  const continuesAlike = (skipA: number, skipB: number): boolean => a.slice(at + skipA) === b.slice(at + skipB)
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at] && continuesAlike(2, 2)
  return isSwap || continuesAlike(1, 1) || continuesAlike(1, 0) || continuesAlike(0, 1)
}

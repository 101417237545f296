import { isSealed } from '../sealed/format.ts'
import { splitMembers } from './envelope.ts'

/** Three versions of a value as compact JSON texts. Undefined stands for an absent member. */
type Versions = [base: string | undefined, proposed: string | undefined, current: string | undefined]

/** Each level reads the text again. */
const depthMax = 8

/**
 * Compares an edit of `base` with another edit of it, which has produced `current`. Returns the part of the other edit
 * that `proposed` would take back although it does not change this part, such as `the member "pool.size"`.
 */
export function findTakenBack (versions: Versions, path: string[] = []): string | null {
  const [base, proposed, current] = versions
  if (current === base || current === proposed) return null
  const member = `the member ${JSON.stringify(path.join('.').slice(0, 200))}`
  const partOf = (part: string): string => path.length === 0 ? part : `${part} of ${member}`
  if (base === proposed && path.length > 0) return member
  if (base === undefined || proposed === undefined || current === undefined) return null
  const texts = [base, proposed, current]
  // The proposal may only have sealed the old secret for other recipients.
  if (isSealed(base) && isSealed(proposed)) return 'the sealed value'
  if (!texts.every((text) => text[0] === base[0])) return null
  if (base[0] === '[') return undoesItem(texts.map(itemsOf)) ? partOf('an item') : null
  if (base[0] === '"') {
    const lines = texts.map((text) => (JSON.parse(text) as string).split('\n').filter((line) => line !== ''))
    return lines[0]!.length > 1 && undoesItem(lines) ? partOf('a line') : null
  }
  if (base[0] !== '{' || texts.some(isSealed)) return null
  const objects = path.length < depthMax ? membersOf(texts) : null
  if (objects === null) return partOf('a part')
  for (const name of new Set([...objects[0]!.keys(), ...objects[2]!.keys()])) {
    const found = findTakenBack(objects.map((members) => members.get(name)?.toString()) as Versions, [...path, name])
    if (found !== null) return found
  }
  return null
}

function itemsOf (array: string): string[] {
  return (JSON.parse(array) as unknown[]).map((item) => JSON.stringify(item))
}

/** Returns true if only the other edit has added or removed an item. */
function undoesItem (lists: string[][]): boolean {
  const [base, proposed, current] = lists.map((list) => new Set(list)) as [Set<string>, Set<string>, Set<string>]
  return [...base, ...current].some((item) => (
    base.has(item) === proposed.has(item) && base.has(item) !== current.has(item)))
}

/** Returns null if an object has duplicate members. */
function membersOf (texts: string[]): Array<Map<string, Buffer>> | null {
  try {
    return texts.map((text) => splitMembers(Buffer.from(text))!)
  } catch {
    return null
  }
}

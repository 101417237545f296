import { splitMembers } from '../../model/json/envelope.ts'
import { OpaqueReader } from '../../model/json/opaque-reader.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { closeBracket, Scanner } from '../../model/json/scanner.ts'

/** Parses a response with the member `changes`. Keeps the text of their values, because numbers would lose digits. */
export function parseWithChanges<Body extends object> (text: Buffer): Body {
  return parseMembers(text, (name, value) => name === 'changes' ? elementsOf(value).map(parseChange) : undefined) as Body
}

function parseChange (text: Buffer): object {
  return parseMembers(text, (name, value) => ['data', 'before', 'inherited'].includes(name) ? new RawJson(value) : undefined)
}

/** @param parse returns undefined for an ordinary member */
function parseMembers (text: Buffer, parse: (name: string, value: Buffer) => unknown): object {
  return Object.fromEntries([...splitMembers(text)!].map(([name, value]) => (
    [name, parse(name, value) ?? JSON.parse(value.toString())])))
}

function elementsOf (array: Buffer): Buffer[] {
  const scanner = new Scanner(array)
  const reader = new OpaqueReader(scanner, Infinity)
  const elements: Buffer[] = []
  scanner.next()
  for (let isOpen = scanner.enter(closeBracket); isOpen; isOpen = scanner.more(closeBracket)) {
    elements.push(reader.read(array.length)!.bytes)
  }
  return elements
}

import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { fitsMemory } from '../../../formats/config/parse/memory.ts'
import { parseCondition, profilesIn, type Condition } from '../../../formats/config/parse/spring-profiles.ts'
import { jsonOf, treeOf, type Members, type Tree } from '../../../formats/config/parse/tree.ts'
import { memoryBytes } from '../../files/available-memory.ts'
import { SourceFile } from '../source-file.ts'

/** A document of a YAML or .properties file of Spring Boot. */
export interface SpringDocument {
  /** Null if the document applies to all profiles. */
  condition: Condition | null
  /** The profiles that the condition names. */
  profiles: string[]
  /** By dotted key. */
  properties: Map<string, Property>
}

export interface Property {
  data: Buffer
  /** The file and the document, for errors. */
  place: string
}

/** The second name is from releases before Spring Boot 2.4. */
const conditionNames = ['spring.config.activate.onprofile', 'spring.profiles']

/** The Spring client rejects these properties, because Spring reads them before the import. */
const early = /^(changewell|spring\.config|spring\.profiles)[.[]/

/** @throws ExplainedError; any error of the file system */
export async function readSpringFile (path: string, warn: (warning: string) => void): Promise<SpringDocument[]> {
  const { members } = await SourceFile.read(path, warn, 'each')
  const documents: SpringDocument[] = []
  for (const [line, data] of members) {
    const json = data.toString()
    if (!await fitsMemory(json, 'json', memoryBytes)) throw new ExplainedError(`${path} has too many values for the available memory. Split the file.`)
    if (json !== 'null') documents.push(documentOf(treeOf(json), members.size > 1 ? `${path}, document at line ${line}` : path))
  }
  return documents
}

/** Spring compares names without case, hyphens and underscores, except in brackets. `a[1]` equals `a.1`. */
export function relaxedName (key: string): string {
  return key.replace(/\[(\d+)\]/g, '.$1')
    .replace(/(\[.*?\])|[^[]+/g, (part, brackets?: string) => brackets ?? part.toLowerCase().replace(/[-_]/g, ''))
}

/** Returns true if a placeholder with this name finds all spellings. Spring looks up any other name exactly. */
export function isCanonical (key: string): boolean {
  return !/[A-Z_]/.test(key.replace(/\[.*?\]/g, ''))
}

/** Returns true for `maxSize` and `MAX_SIZE`, but not for `KEY_URL` and `KEYURL`. Names.java has the same rule. */
export function haveSameWords (a: string, b: string): boolean {
  const wordsOf = (key: string): string => key.replace(/_|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '-').toLowerCase()
  return wordsOf(a) === wordsOf(b)
}

function documentOf (tree: Tree, place: string): SpringDocument {
  const fail = (text: string): never => { throw new ExplainedError(escapeLine(`${place}: ${text}`)) }
  if (!(tree instanceof Map)) return fail('the document must contain an object.')
  const document: SpringDocument = { condition: null, profiles: [], properties: new Map() }
  for (const [key, value] of withLists(new Map(leavesOf(tree, '')))) {
    const json = jsonOf(value)
    if (conditionNames.includes(relaxedName(key))) {
      const expressions = [JSON.parse(json) as unknown].flat().join()
      document.condition = parseCondition(expressions) ?? fail(`${key} is not a valid expression. Write profiles such as "docker & !test".`)
      document.profiles = profilesIn(expressions)
    } else if (early.test(relaxedName(key))) {
      fail(`Spring reads ${key} before it imports a collection. Move the property to the application.`)
    } else if (json.includes('"{cipher}')) {
      fail(`only Spring Cloud Config can decrypt ${key}. Replace the value with the output of: changewell seal`)
    } else {
      document.properties.set(key, { data: Buffer.from(json), place })
    }
  }
  return document
}

/** A list stays one value, because Spring takes a whole list from one document. */
function * leavesOf (members: Members, prefix: string): Generator<[string, Tree]> {
  for (const [name, tree] of members) {
    const key = prefix === '' || name.startsWith('[') ? prefix + name : `${prefix}.${name}`
    if (tree instanceof Map && !tree.has('$sealed')) yield * leavesOf(tree, key)
    else yield [key, tree]
  }
}

/** Joins keys such as `hosts[0].name` and `hosts[1].name` to the list `hosts`. Other indexes are keys of a map. */
function withLists (flat: Members): Members {
  const lists = new Map<string, Map<number, Array<[key: string, rest: string]>>>()
  for (const key of flat.keys()) {
    const [, name, index, rest] = /^(.+?)\[(0|[1-9]\d*)\](?:\.(?=.)|(?=\[|$))(.*)$/.exec(key) ?? []
    if (name === undefined) continue
    const items = lists.get(name) ?? lists.set(name, new Map()).get(name)!
    const parts = items.get(Number(index)) ?? items.set(Number(index), []).get(Number(index))!
    parts.push([key, rest!])
  }
  const joined = new Map(flat)
  for (const [name, items] of lists) {
    const isList = [...items].every(([index, parts]) => (
      index < items.size && (parts.length === 1 || parts.every(([, rest]) => rest !== ''))))
    if (!isList || flat.has(name)) continue
    joined.set(name, Array.from({ length: items.size }, (_, index): Tree => {
      const fields = new Map(items.get(index)!.map(([key, rest]) => [rest, flat.get(key)!]))
      return fields.get('') ?? fields
    }))
    for (const [key] of [...items.values()].flat()) joined.delete(key)
  }
  return joined
}

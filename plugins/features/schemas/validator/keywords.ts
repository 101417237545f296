import { pointerOf } from './exact-json.ts'
import { integerFormats, textFormats, uncheckedFormats } from './formats.ts'
import { expressionOf } from './runtime.ts'

export type Dialect = '2020-12' | 'draft-07'

export type SchemaObject = Record<string, unknown>

/** The message explains the fault to the author of the schema. */
export class InvalidSchema extends Error {}

const words = (text: string): string[] => text.trim().split(/\s+/)

/** Keywords whose value is a schema or a list of schemas. */
const withSchemas = words(`additionalProperties propertyNames items additionalItems prefixItems contains allOf anyOf oneOf not if then
  else unevaluatedProperties unevaluatedItems contentSchema`)

/** Keywords whose value maps names to schemas. */
const withNamedSchemas = words('properties patternProperties dependentSchemas dependencies $defs definitions')

const only2020 = words(`prefixItems unevaluatedProperties unevaluatedItems dependentSchemas dependentRequired minContains maxContains
  $dynamicRef $dynamicAnchor $vocabulary`)

const all = [...new Set([...withSchemas, ...withNamedSchemas, ...only2020, ...words(`$schema $id $ref $anchor $comment type enum const
  multipleOf maximum exclusiveMaximum minimum exclusiveMinimum maxLength minLength pattern format maxItems minItems uniqueItems
  maxProperties minProperties required title description default deprecated readOnly writeOnly examples contentEncoding
  contentMediaType`),
// Common additions of OpenAPI and of editors. Only `nullable` has an effect.
...words(`nullable example discriminator externalDocs markdownDescription enumDescriptions markdownEnumDescriptions enumNames
  deprecationMessage defaultSnippets errorMessage patternErrorMessage doNotSuggest allowComments allowTrailingCommas`)])]

const known: Record<Dialect, ReadonlySet<string>> = {
  '2020-12': new Set(all.filter((keyword) => keyword !== 'additionalItems')),
  'draft-07': new Set(all.filter((keyword) => !only2020.includes(keyword))),
}

const formats = [...textFormats.keys(), ...integerFormats.keys(), ...uncheckedFormats]

export function isObject (value: unknown): value is SchemaObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns a schema and all schemas in it, with their paths and parents. A parent comes before its children. */
export function * subschemasOf (
  schema: unknown, path: string[] = [], parent: SchemaObject | null = null
): Generator<[SchemaObject, string[], SchemaObject | null]> {
  if (!isObject(schema)) return
  yield [schema, path, parent]
  for (const [keyword, value] of Object.entries(schema)) {
    const hasSchemas = withSchemas.includes(keyword)
    if (hasSchemas) yield * subschemasOf(value, [...path, keyword], schema)
    const isGroup = hasSchemas ? Array.isArray(value) : withNamedSchemas.includes(keyword) && isObject(value)
    if (!isGroup) continue
    for (const [name, inner] of Object.entries(value!)) yield * subschemasOf(inner, [...path, keyword, name], schema)
  }
}

/** @throws InvalidSchema */
export function dialectOf (schema: unknown): Dialect {
  const uri = isObject(schema) ? schema.$schema : undefined
  if (uri === undefined) return '2020-12'
  const name = typeof uri === 'string' ? /^https?:\/\/json-schema\.org\/(?:draft\/2020-12\/|(draft-07)\/)?schema#?$/.exec(uri) : null
  if (name !== null) return (name[1] ?? '2020-12') as Dialect
  throw new InvalidSchema('/$schema must be "https://json-schema.org/draft/2020-12/schema" or "http://json-schema.org/draft-07/schema#"')
}

/**
 * JSON Schema ignores what it does not know, so a typo would switch off a rule.
 *
 * @throws InvalidSchema for an unknown keyword or format, or an invalid regular expression
 */
export function assertKnownWords (root: unknown, dialect: Dialect): void {
  for (const [schema, path] of subschemasOf(root)) {
    const fail = (keyword: string, reason: string): never => { throw new InvalidSchema(`${pointerOf([...path, keyword])} ${reason}`) }
    for (const keyword of Object.keys(schema)) {
      if (known[dialect].has(keyword) || keyword.startsWith('x-')) continue
      if (all.includes(keyword)) fail(keyword, `is not a keyword of JSON Schema ${dialect}. Set $schema to the version that has it`)
      fail(keyword, `is not a keyword of JSON Schema. ${suggestion(keyword, all) ?? 'Describe a member below "properties", or start the name of an extension with "x-"'}`)
    }
    const isSealingIgnored = 'x-sealed' in schema && (path.length > 0 || typeof schema['x-sealed'] !== 'boolean')
    if (isSealingIgnored) fail('x-sealed', 'must be true or false, at the top level. Only a whole value can be sealed')
    const { format, pattern, patternProperties } = schema
    if (typeof format === 'string' && !formats.includes(format)) {
      fail('format', `is the unknown format ${JSON.stringify(format)}. ${suggestion(format, formats) ?? 'Use "pattern" instead, or rename the keyword to "x-format"'}`)
    }
    const sources = [['pattern', pattern], ...Object.keys(isObject(patternProperties) ? patternProperties : {}).map((name) => ['patternProperties', name])]
    for (const [keyword, source] of sources) {
      try {
        if (typeof source === 'string') expressionOf(source)
      } catch (error) {
        fail(keyword as string, `is not valid in JavaScript: ${(error as Error).message}`)
      }
    }
  }
}

function suggestion (word: string, choices: readonly string[]): string | undefined {
  const distances = choices.map((choice) => distanceOf(word.toLowerCase().slice(0, 40), choice.toLowerCase()))
  const least = Math.min(...distances)
  return least <= (word.length > 4 ? 2 : 1) ? `Did you mean "${choices[distances.indexOf(least)]}"?` : undefined
}

/** Levenshtein distance. */
function distanceOf (a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (const letter of a) {
    const next = [row[0]! + 1]
    for (let at = 0; at < b.length; at++) {
      next.push(Math.min(next[at]! + 1, row[at + 1]! + 1, row[at]! + Number(letter !== b[at])))
    }
    row = next
  }
  return row.at(-1)!
}

import { _, Ajv, type Code, type CodeKeywordDefinition, type KeywordCxt, type Options } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import type { SchemaEnv } from 'ajv/dist/compile/index.js'
import standalone from 'ajv/dist/standalone/index.js'
import { correctionsFor, endlessSchema, type Correction } from './corrections.ts'
import { compareDecimals, parseDecimal } from './decimal.ts'
import { startTracking, trackEvaluated } from './evaluated.ts'
import { canonicalValue, parseExactly, pointerOf, startOfText, textOfNumber } from './exact-json.ts'
import { integerFormats, textFormats } from './formats.ts'
import {
  assertKnownWords, dialectOf, InvalidSchema, isObject, subschemasOf, type Dialect, type SchemaObject,
} from './keywords.ts'
import { References, strayReference } from './references.ts'

/* Compiles a schema to code for `runtime.ts`. Only a worker loads this file. */

const classes = { '2020-12': Ajv2020, 'draft-07': Ajv }

/** Compiled at the start of the worker, so that the time does not count for the first schema. */
const metaValidators = {
  '2020-12': new Ajv2020({ validateFormats: false }).getSchema('https://json-schema.org/draft/2020-12/schema')!,
  'draft-07': new Ajv({ validateFormats: false }).getSchema('http://json-schema.org/draft-07/schema')!,
}

/** Ajv uses `toString` to tell two expressions apart, and writes a call of `code`. */
const regExp = Object.assign((source: string) => ({ test: () => true, toString: () => source }), { code: 'runtime.pattern' })

const options: Options = {
  strict: false,
  logger: false,
  meta: false,
  validateSchema: false,
  ownProperties: true,
  // With this option, the size of the code is proportional to the size of the schema.
  loopRequired: 16,
  code: { source: true, optimize: false, regExp, process: assertNoId },
}

/**
 * @param text compact JSON
 * @param allErrors false to stop at the first error
 * @throws InvalidSchema
 */
export function compileSchema (text: string, allErrors: boolean): string {
  const exact = parseExactly(text)
  if (exact.duplicate !== null) throw new InvalidSchema(`${pointerOf(exact.duplicate)} appears twice. Remove one of the members`)
  const schema: unknown = JSON.parse(text)
  const dialect = dialectOf(schema)
  assertKnownWords(schema, dialect)
  assertMetaSchema(schema, dialect)
  const twins = new Map<unknown, SchemaObject>()
  pair(schema, exact.value, twins)
  for (const [subschema] of [...subschemasOf(schema)]) exposeProto(subschema)
  const ajv = new classes[dialect]({ ...options, allErrors })
  const exactOf = ({ parentSchema, keyword }: KeywordCxt): unknown => twins.get(parentSchema)![keyword]
  for (const definition of exactKeywords(exactOf, exact.numbers)) {
    ajv.removeKeyword(definition.keyword as string).addKeyword(definition)
  }
  const subschemas = [...subschemasOf(schema)].map(([subschema]) => subschema)
  const references = new References(schema, dialect)
  for (const subschema of subschemas) removeIdentifiers(subschema)
  ajv.opts.unevaluated = false
  const isTracked = startTracking(ajv, subschemas)
  const corrections = correctionsFor(references)
  const known = new Set<unknown>(subschemas)
  wrapKeywords(ajv, (context, original) => {
    // A reference can reach parts that no check has seen.
    if (!known.has(context.parentSchema)) throw new InvalidSchema(strayReference)
    // The validator can stop here at its deadline.
    context.gen.code(_`runtime.step(errors)`)
    const corrected = (): void => (corrections[context.keyword] ?? original)(context, original)
    if (isTracked) trackEvaluated(context, corrected)
    else corrected()
  })
  try {
    return standalone.default(ajv, ajv.compile(schema as SchemaObject))
  } catch (error) {
    throw new InvalidSchema(error instanceof RangeError ? endlessSchema : (error as Error).message)
  }
}

function assertMetaSchema (schema: unknown, dialect: Dialect): void {
  const validate = metaValidators[dialect]
  if (validate(schema) === true) return
  const { instancePath, message, params } = validate.errors![0]!
  const choices = 'allowedValues' in params ? `: ${(params.allowedValues as string[]).join(', ')}` : ''
  throw new InvalidSchema(`${instancePath || 'the schema'} ${message?.replace('object,boolean', 'an object, true or false')}${choices}`)
}

/** Maps each object in `rounded` to the same object in `exact`. */
function pair (rounded: unknown, exact: unknown, twins: Map<unknown, SchemaObject>): void {
  if (typeof rounded !== 'object' || rounded === null) return
  twins.set(rounded, exact as SchemaObject)
  for (const [name, value] of Object.entries(rounded)) pair(value, (exact as SchemaObject)[name], twins)
}

/** Ajv skips the name `__proto__` in three keywords. Moves these rules to keywords that have the same effect. */
function exposeProto (schema: SchemaObject): void {
  const take = (keyword: string): unknown => {
    const named = schema[keyword]
    if (!isObject(named) || !Object.hasOwn(named, '__proto__')) return undefined
    // A reference can still point to the member.
    return Object.getOwnPropertyDescriptor(Object.defineProperty(named, '__proto__', { enumerable: false }), '__proto__')!.value
  }
  for (const [keyword, source] of [['patternProperties', '(?:__proto__){1}'], ['properties', '^(?:__proto__){1}$']] as const) {
    const rule = take(keyword)
    if (rule !== undefined) Object.assign(schema.patternProperties ??= {}, { [source]: rule })
  }
  const rule = take('dependencies')
  if (rule === undefined) return
  const condition = { if: { type: 'object', required: ['__proto__'] }, then: Array.isArray(rule) ? { required: rule } : rule }
  schema.allOf = [...schema.allOf as unknown[] ?? [], condition]
}

/** Only `References` needs these. Ajv would copy `$id` into a comment, and an `$id` that ends it would run as code. */
function removeIdentifiers (schema: SchemaObject): void {
  delete schema.$id
  delete schema.$anchor
  delete schema.$dynamicAnchor
}

/** Ajv calls this function before it loads the code of a schema. */
function assertNoId (code: string, source?: SchemaEnv): string {
  const { schema } = source!
  if (isObject(schema) && '$id' in schema) throw new Error('an $id has reached the code generator')
  return code
}

function wrapKeywords (ajv: Ajv | Ajv2020, wrapper: Correction): void {
  for (const rule of Object.values(ajv.RULES.all)) {
    if (typeof rule !== 'object' || !('code' in rule.definition)) continue
    const { code } = rule.definition
    rule.definition.code = (context, type) => wrapper(context, () => code(context, type))
  }
}

/**
 * Returns replacements for the keywords that compare numbers or values. Those of Ajv round numbers, reject 0.07 as a
 * multiple of 0.01, and need quadratic time for `uniqueItems`.
 *
 * @param exactOf returns the value of a keyword, with positions in `numbers` instead of numbers
 */
function exactKeywords (
  exactOf: (context: KeywordCxt) => unknown, numbers: ReturnType<typeof parseExactly>['numbers']
): CodeKeywordDefinition[] {
  function define (
    keyword: string, type: 'number' | 'array' | null, message: (limit: string) => string,
    test: (context: KeywordCxt, limit: string) => Code | null
  ): CodeKeywordDefinition {
    return {
      keyword,
      ...type !== null && { type },
      error: {
        message: (context) => {
          const text = startOfText(exactOf(context as KeywordCxt), numbers, 200)
          return message(text.length > 200 ? `${text.slice(0, 200)}...` : text)
        },
      },
      code (context) {
        const condition = test(context, type === 'number' ? textOfNumber(exactOf(context) as number, numbers) : '')
        if (condition !== null) context.pass(condition)
      },
    }
  }
  function isOneOf ({ gen, data }: KeywordCxt, values: unknown[]): Code {
    const texts = JSON.stringify(values.map((value) => canonicalValue(value, numbers)))
    return _`${gen.scopeValue('obj', { ref: { texts }, code: _`new Set(JSON.parse(${texts}))` })}.has(runtime.canonical(${data}))`
  }
  function compare ({ data }: KeywordCxt, limit: string): Code {
    const double = Number(limit)
    const isExact = isFinite(double) && compareDecimals(parseDecimal(String(double)), parseDecimal(limit)) === 0
    return _`runtime.compare(${data}, ${limit}, ${isExact ? double : null})`
  }
  return [
    define('minimum', 'number', (limit) => `must be at least ${limit}`, (...call) => _`${compare(...call)} >= 0`),
    define('maximum', 'number', (limit) => `must be at most ${limit}`, (...call) => _`${compare(...call)} <= 0`),
    define('exclusiveMinimum', 'number', (limit) => `must be greater than ${limit}`, (...call) => _`${compare(...call)} > 0`),
    define('exclusiveMaximum', 'number', (limit) => `must be less than ${limit}`, (...call) => _`${compare(...call)} < 0`),
    define('multipleOf', 'number', (limit) => `must be a multiple of ${limit}`, ({ data }, limit) => _`runtime.isMultiple(${data}, ${limit})`),
    define('const', null, (value) => `must be ${value}`, (context) => isOneOf(context, [exactOf(context)])),
    define('enum', null, (values) => `must be one of ${values}`, (context) => isOneOf(context, exactOf(context) as unknown[])),
    define('uniqueItems', 'array', () => 'must not have equal items', ({ data, schema }) => schema === true ? _`runtime.isUnique(${data})` : null),
    define('format', null, (format) => `must have the format ${format}`, ({ data, schema }) => (
      textFormats.has(schema) || integerFormats.has(schema) ? _`runtime.hasFormat(${data}, ${schema as string})` : null)),
  ]
}

import { _, Ajv, MissingRefError, type Code, type CodeKeywordDefinition, type KeywordCxt, type Options } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import standalone from 'ajv/dist/standalone/index.js'
import { compareDecimals, parseDecimal } from './decimal.ts'
import { prepareEvaluated } from './evaluated.ts'
import { canonicalValue, parseExactly, pointerOf, startOfText, textOfNumber } from './exact-json.ts'
import { integerFormats, textFormats } from './formats.ts'
import {
  assertKnownWords, dialectOf, InvalidSchema, isObject, subschemasOf, type Dialect, type SchemaObject,
} from './keywords.ts'

/* Compiles a schema to code for `runtime.ts`. Only a worker loads this file. */

const classes = { '2020-12': Ajv2020, 'draft-07': Ajv }

/** Compiled at the start of the worker, so that the time does not count for the first schema. */
const metaValidators = {
  '2020-12': new Ajv2020({ validateFormats: false }).getSchema('https://json-schema.org/draft/2020-12/schema')!,
  'draft-07': new Ajv({ validateFormats: false }).getSchema('http://json-schema.org/draft-07/schema')!,
}

/** Ajv uses `toString` to tell two expressions apart, and writes a call of `code`. */
const regExp = Object.assign((source: string) => ({ test: () => true, toString: () => source }), { code: 'runtime.pattern' })

const strayReference = 'a reference points to no part of this schema that is a schema itself. Move its target into $defs'

const options: Options = {
  strict: false,
  logger: false,
  meta: false,
  validateSchema: false,
  ownProperties: true,
  // With these options, the size of the code is proportional to the size of the schema.
  inlineRefs: false,
  loopRequired: 16,
  code: { source: true, optimize: false, regExp, process: corrected },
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
  ajv.opts.unevaluated &&= subschemas.some((subschema) => 'unevaluatedProperties' in subschema || 'unevaluatedItems' in subschema)
  watchKeywords(ajv, new Set(subschemas))
  try {
    return corrected(standalone.default(ajv, ajv.compile(schema as SchemaObject)))
  } catch (error) {
    if (error instanceof MissingRefError) {
      throw new InvalidSchema(`the reference ${JSON.stringify(error.missingRef)} points to no part of this schema. Other documents ` +
        'are never loaded, so copy the definition into $defs')
    }
    // Ajv has followed a reference to a member of Object.prototype.
    if (error instanceof TypeError) throw new InvalidSchema(strayReference)
    throw new InvalidSchema(error instanceof RangeError ? 'it is nested too deeply, or its references form a loop' : (error as Error).message)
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

const literal = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`
const flaws = new RegExp(String.raw`${literal}|(/\*# sourceURL=(?:${literal}|[^"*])*\*/)|(\bprops\d+ = (?:props\d+ \|\| )?)\{\}|\b(props\d+)\[key\d+\] = true`, 'g')

/**
 * Corrects three flaws in the code from Ajv, and leaves its string literals as they are:
 *
 * - Ajv copies `$id` into a comment. An `$id` that ends this comment would run as code.
 * - Ajv collects the evaluated members in `{}`, where it would also find `constructor`.
 * - Ajv adds a member to this collection even if it has become `true`, which stands for all members.
 */
function corrected (code: string): string {
  return code.replace(flaws, (match, comment?: string, assignment?: string, members?: string) => {
    if (comment !== undefined) return ''
    if (members !== undefined) return `${members} === true || (${match})`
    return assignment === undefined ? match : `${assignment}Object.create(null)`
  })
}

/**
 * Adds a call of `runtime.step` before each keyword, so that a validator can stop at its deadline. Refuses keywords
 * outside of `subschemas`, which a reference can reach although no check has seen them.
 */
function watchKeywords (ajv: Ajv | Ajv2020, subschemas: ReadonlySet<unknown>): void {
  for (const rule of Object.values(ajv.RULES.all)) {
    if (typeof rule !== 'object' || !('code' in rule.definition)) continue
    const { code } = rule.definition
    rule.definition.code = (context, type) => {
      if (!subschemas.has(context.parentSchema)) throw new InvalidSchema(strayReference)
      context.gen.code(_`runtime.step(errors)`)
      if (ajv.opts.unevaluated === true) prepareEvaluated(context)
      code(context, type)
    }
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

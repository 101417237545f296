import { _, type Ajv, type Code, type KeywordCxt, type Name } from 'ajv'
import names from 'ajv/dist/compile/names.js'
import { alwaysValidSchema, Type } from 'ajv/dist/compile/util.js'
import { usePattern } from 'ajv/dist/vocabularies/code.js'
import { contains, type Correction } from './corrections.ts'
import type { SchemaObject } from './keywords.ts'

/*
 * `unevaluatedProperties` and `unevaluatedItems` apply to the parts of a value that no other keyword has evaluated
 * (JSON Schema 2020-12, core, 11). Ajv collects these parts incorrectly, so the code from this file does it.
 *
 * Each keyword pushes a test for the names or positions that it evaluates onto the stack `runtime.evaluated`. The tests
 * of a subschema are removed if it checks another value, or if it is an alternative that fails. All tests since the
 * start of a schema therefore belong to its value.
 */

/** Keywords that apply subschemas to the same value. The subschemas of the first group can fail in a valid value. */
const alternatives = new Set(['anyOf', 'oneOf', 'if', 'not'])
const requirements = new Set(['allOf', 'then', 'else', 'dependentSchemas', 'dependencies'])

/** An internal keyword that runs before all others of its schema. */
const startKeyword = 'evaluatedStart'

/** For each schema with `startKeyword`, the variable with the height of the stack at its start. */
const starts = new WeakMap<KeywordCxt['it'], Name>()

/** Prepares the schemas that have one of the two keywords. Returns false if there are none. */
export function startTracking (ajv: Pick<Ajv, 'addKeyword'>, subschemas: readonly SchemaObject[]): boolean {
  const schemas = subschemas.filter((schema) => 'unevaluatedProperties' in schema || 'unevaluatedItems' in schema)
  if (schemas.length === 0) return false
  for (const schema of schemas) schema[startKeyword] = true
  ajv.addKeyword({
    keyword: startKeyword,
    before: '$dynamicRef',
    code: ({ gen, it }) => { starts.set(it, gen.var('start', _`runtime.evaluated.length`)) },
  })
  return true
}

/** Generates the code of any keyword in a document for which `startTracking` has returned true. */
export const trackEvaluated: Correction = (context, original) => {
  const { gen, keyword, schema } = context
  removeTestsOfSubschemas(context)
  switch (keyword) {
    case 'anyOf': return allAlternatives(context)
    case 'if': return condition(context, original)
    case 'unevaluatedProperties': case 'unevaluatedItems': return unevaluated(context)
    case 'contains': {
      const matches = gen.const('matches', _`new Set()`)
      push(context, _`${matches}.has(name)`)
      return contains(context, matches)
    }
    case 'properties': {
      const list = JSON.stringify(Object.keys(schema))
      push(context, _`${gen.scopeValue('obj', { ref: { list }, code: _`new Set(JSON.parse(${list}))` })}.has(name)`)
      break
    }
    case 'patternProperties':
      for (const source of Object.keys(schema)) push(context, _`${usePattern(context, source)}.test(name)`)
      break
    case 'prefixItems':
      push(context, _`name < ${schema.length}`)
      break
    case 'additionalProperties': case 'items':
      push(context, _`true`)
  }
  original()
}

/** @param test an expression with the variable `name` */
function push ({ gen }: KeywordCxt, test: Code): void {
  gen.code(_`runtime.evaluated.push((name) => ${test})`)
}

function removeTestsOfSubschemas (context: KeywordCxt): void {
  const { gen } = context
  const subschema = context.subschema.bind(context)
  context.subschema = (options, valid) => {
    if (requirements.has(options.keyword!)) return subschema(options, valid)
    const height = gen.const('height', _`runtime.evaluated.length`)
    const inner = subschema(options, valid)
    gen.if(alternatives.has(options.keyword!) ? _`!${valid}` : true, _`runtime.evaluated.length = ${height}`)
    return inner
  }
}

/** Ajv stops at the first valid alternative, but the later ones can evaluate more. */
function allAlternatives (context: KeywordCxt): void {
  const { gen, keyword, schema } = context
  const isAnyValid = gen.let('valid', false)
  const valid = gen.name('valid')
  for (const at of (schema as unknown[]).keys()) {
    context.subschema({ keyword, schemaProp: at, compositeRule: true }, valid)
    gen.assign(isAnyValid, _`${isAnyValid} || ${valid}`)
  }
  context.result(isAnyValid, () => context.reset(), () => context.error(true))
}

/** Ajv skips a condition that has no consequences, but it can still evaluate something. */
function condition (context: KeywordCxt, original: () => void): void {
  const { gen, it, parentSchema } = context
  const hasConsequences = ['then', 'else'].some((keyword) => !alwaysValidSchema(it, parentSchema[keyword] ?? true))
  if (hasConsequences) return original()
  context.subschema({ keyword: 'if', compositeRule: true, createErrors: false, allErrors: false }, gen.name('valid'))
  context.reset()
}

function unevaluated (context: KeywordCxt): void {
  const { gen, it, keyword, schema, data } = context
  const { errors } = names.default
  const isList = keyword === 'unevaluatedItems'
  const before = gen.const('before', errors)
  const rest = gen.const('rest', _`runtime.unevaluated(${data}, ${starts.get(it)!})`)
  push(context, _`true`)
  const checkEach = (): unknown => gen.forOf('part', rest, (part) => {
    if (schema === false && !isList) context.error(false, { unevaluatedProperty: part })
    else context.subschema({ keyword, dataProp: part, dataPropType: isList ? Type.Num : Type.Str }, gen.name('valid'))
    if (!it.allErrors) gen.if(_`${errors} > ${before}`, () => gen.break())
  })
  if (schema === false && isList) {
    // One error describes all items at the end of a list. Only `contains` can leave others.
    const isTooLong = _`${rest}[0] + ${rest}.length === ${data}.length`
    gen.if(isTooLong, () => context.error(false, { len: _`${rest}[0]` }), checkEach)
  } else checkEach()
  context.ok(_`${errors} === ${before}`)
}

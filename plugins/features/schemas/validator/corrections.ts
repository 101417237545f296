import { _, type KeywordCxt, type Name } from 'ajv'
import { compileSchema, SchemaEnv } from 'ajv/dist/compile/index.js'
import names from 'ajv/dist/compile/names.js'
import { Type } from 'ajv/dist/compile/util.js'
import { callRef, getValidate } from 'ajv/dist/vocabularies/core/ref.js'
import { InvalidSchema } from './keywords.ts'
import type { References, Target } from './references.ts'

/** Generates the code of a keyword. `original` generates that of Ajv. */
export type Correction = (context: KeywordCxt, original: () => void) => void

export const endlessSchema = 'it is nested too deeply, or its references form a loop'

/** Returns replacements for the keywords with which Ajv accepts invalid values or rejects valid ones. */
export function correctionsFor (references: References): Record<string, Correction> {
  const functions = new Map<string, SchemaEnv>()
  const targets = new Map<SchemaEnv, Target>()

  /** Ajv takes the root for most dynamic references, and gets lost in a nested `$id`. */
  function reference (context: KeywordCxt): void {
    const { keyword, parentSchema, it: { self, schemaEnv } } = context
    const { root } = schemaEnv
    const target = references.follow(targets.get(schemaEnv) ?? references.root, parentSchema, keyword as '$ref' | '$dynamicRef')
    let compiled = target.key === references.root.key ? root : functions.get(target.key)
    if (compiled === undefined) {
      if (references.isLoop(target)) throw new InvalidSchema(endlessSchema)
      // Ajv tells two compilations of a schema apart by `baseId`.
      compiled = new SchemaEnv({ schema: target.schema, root, baseId: target.key })
      functions.set(target.key, compiled)
      targets.set(compiled, target)
      compileSchema.call(self, compiled)
    }
    callRef(context, getValidate(context, compiled), compiled)
  }

  return {
    $ref: reference,
    $dynamicRef: reference,
    contains: (context) => contains(context),
    prefixItems: tuple,
    items: tuple,
    required: requiredNames,
    dependentRequired: requiredNames,
    dependencies: requiredNames,
  }
}

/**
 * For an empty list, Ajv keeps the result of the previous list.
 *
 * @param matches a `Set` that receives the positions of all matching items
 */
export function contains (context: KeywordCxt, matches?: Name): void {
  const { gen, data, parentSchema: { minContains: min = 1, maxContains: max } } = context
  const count = gen.let('count', 0)
  const valid = gen.name('valid')
  gen.forRange('i', 0, _`${data}.length`, (at) => {
    if (max !== undefined) gen.if(_`${count} > ${max}`, () => gen.break())
    else if (matches === undefined) gen.if(_`${count} >= ${min}`, () => gen.break())
    context.subschema({ keyword: 'contains', dataProp: at, dataPropType: Type.Num, compositeRule: true }, valid)
    gen.if(valid, () => {
      gen.code(_`${count}++`)
      if (matches !== undefined) gen.code(_`${matches}.add(${at})`)
    })
  })
  context.setParams({ min, max })
  context.result(_`${count} >= ${min} && ${count} <= ${max ?? Infinity}`, () => context.reset())
}

/** Ajv skips the later keywords if a list is shorter than its tuple, because the missing item has no result. */
function tuple (context: KeywordCxt, original: () => void): void {
  if (Array.isArray(context.schema)) {
    const { errors } = names.default
    const before = context.gen.const('before', errors)
    const continueIf = context.ok.bind(context)
    context.ok = () => continueIf(_`${errors} === ${before}`)
  }
  original()
}

/** Ajv misses a required member with an empty name, unless it looks for all errors. */
function requiredNames ({ it, schema }: KeywordCxt, original: () => void): void {
  const { allErrors } = it
  if (Object.values(schema).flat().includes('')) Object.assign(it, { allErrors: true })
  original()
  Object.assign(it, { allErrors })
}

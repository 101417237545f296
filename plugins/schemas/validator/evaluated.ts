import { _, Name, type KeywordCxt } from 'ajv'
import { evaluatedPropsToName } from 'ajv/dist/compile/util.js'

/** Keywords that apply other schemas to the same value, and add the members and items that these have evaluated. */
const forAllTypes = new Set(['allOf', 'anyOf', 'oneOf', 'if', '$ref', '$dynamicRef'])
const forObjects = new Set(['dependentSchemas', 'dependencies'])

/**
 * Corrects how Ajv collects the evaluated members and items, which `unevaluatedProperties` and `unevaluatedItems` need.
 * Runs before Ajv generates the code of a keyword.
 */
export function prepareEvaluated (context: KeywordCxt): void {
  const { gen, it, keyword } = context
  // Ajv would compare the length with `true`, which stands for all items.
  if (keyword === 'unevaluatedItems' && it.items instanceof Name) {
    gen.assign(it.items, _`${it.items} === true ? Infinity : ${it.items} ?? 0`)
  }
  if (!forAllTypes.has(keyword) && !forObjects.has(keyword)) return
  // Ajv would declare these variables inside a branch, or share those of a branch that fails.
  if (it.props !== true && !(it.props instanceof Name)) it.props = evaluatedPropsToName(gen, it.props)
  if (forAllTypes.has(keyword) && it.items !== true && !(it.items instanceof Name)) it.items = gen.var('items', it.items ?? 0)
  const subschema = context.subschema.bind(context)
  context.subschema = (options, valid) => {
    const inner = subschema(options, valid)
    // Ajv would also count what a failed condition has evaluated.
    if (options.keyword === 'if') {
      context.mergeValidEvaluated(inner, valid)
      delete inner.props
    }
    if (options.keyword === 'if' || forObjects.has(keyword)) delete inner.items
    return inner
  }
}

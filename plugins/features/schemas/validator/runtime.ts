import { performance } from 'node:perf_hooks'
import type { ErrorObject } from 'ajv'
import ucs2length from 'ajv/dist/runtime/ucs2length.js'
import { compareDecimals, isMultiple, parseDecimal } from './decimal.ts'
import { canonicalValue, decimalOf, type ExactJson } from './exact-json.ts'
import { integerFormats, quickFormatLengthMax, quickFormats, textFormats } from './formats.ts'
import { matchCostOf } from './match-cost.ts'

/* Runs the code from `compile.ts`, on the main thread or in a worker. This file does not load the compiler of Ajv. */

/**
 * Returns the errors of a value, or null if it is valid.
 *
 * @param deadline a `performance.now()` time. With a deadline, the function starts no step that it cannot interrupt.
 * @throws TooMuchWork; RangeError for an endless recursion
 */
export type Validator = (json: ExactJson, deadline?: number) => ErrorObject[] | null

export class TooMuchWork extends Error {
  override readonly message = 'too much work'
}

/** A new error for each value would capture a stack trace, which costs more than the check. */
const tooMuchWork = new TooMuchWork()

/** Bounds the memory of the errors of all alternatives that Ajv has tried, and that of `runtime.evaluated`. */
const entriesMax = 200_000

/** A regular expression takes about a millisecond for this many steps. */
const matchStepsMax = 500_000

/** Reading the clock takes longer than most keywords. */
const stepsPerClockRead = 32

/** The state of the running validator. */
let numbers: ExactJson['numbers'] = null
let deadline = Infinity
let steps = 0
/** The stack that `evaluated.ts` describes. */
const evaluated: Array<(name: string | number) => boolean> = []

function spend (count: number): void {
  steps += count
  if (steps < stepsPerClockRead) return
  steps = 0
  if (deadline !== Infinity && performance.now() > deadline) throw tooMuchWork
}

function compare (number: number, limit: string): number {
  spend(limit.length)
  return compareDecimals(decimalOf(number, numbers), parseDecimal(limit))
}

function canonical (value: unknown): string {
  const text = canonicalValue(value, numbers)
  spend(text.length / 32)
  return text
}

/** The functions that the compiled code calls. */
const runtime = {
  /** Called before each keyword. */
  step (errors: number): void {
    if (errors > entriesMax || evaluated.length > entriesMax) throw tooMuchWork
    spend(1)
  },
  /** @param double the limit, or null if a double cannot hold it */
  compare (number: number, limit: string, double: number | null): number {
    return numbers === null && double !== null ? number - double : compare(number, limit)
  },
  isMultiple (number: number, factor: string): boolean {
    spend(factor.length)
    return isMultiple(decimalOf(number, numbers), parseDecimal(factor))
  },
  canonical,
  evaluated,
  /** Returns the names or positions in a value that none of the tests from `start` on accepts. */
  unevaluated (value: object, start: number): Array<string | number> {
    const tests = evaluated.slice(start)
    const names = Array.isArray(value) ? [...value.keys()] : Object.keys(value)
    return names.filter((name) => {
      spend(tests.length / 8)
      return !tests.some((test) => test(name))
    })
  },
  isUnique (items: unknown[]): boolean {
    return new Set(items.map(canonical)).size === items.length
  },
  pattern (source: string): Pick<RegExp, 'test'> {
    let [expression, costOf]: [RegExp?, ((length: number) => number)?] = []
    return {
      test (text) {
        if (deadline !== Infinity) {
          const cost = (costOf ??= matchCostOf(source))(text.length)
          if (cost > matchStepsMax) throw tooMuchWork
          spend(expression === undefined ? stepsPerClockRead : 1 + cost / 1000)
        }
        return (expression ??= expressionOf(source)).test(text)
      },
    }
  },
  hasFormat (value: unknown, format: string): boolean {
    const range = integerFormats.get(format)
    if (range !== undefined) {
      return typeof value !== 'number' || (value % 1 === 0 && compare(value, range[0]) >= 0 && compare(value, range[1]) <= 0)
    }
    if (typeof value !== 'string') return true
    const isQuick = value.length <= quickFormatLengthMax && quickFormats.has(format)
    if (deadline !== Infinity && !isQuick) throw tooMuchWork
    spend(value.length / 8)
    return textFormats.get(format)!(value)
  },
}

/**
 * JSON Schema asks for the flag `u`. Many schemas have escapes such as `\-`, which are valid only without this flag.
 *
 * @throws SyntaxError
 */
export function expressionOf (source: string): RegExp {
  try {
    return new RegExp(source, 'u')
  } catch (error) {
    // Without the flag, `\p{Lettr}` or `\A` would silently match these letters.
    if (/\\[^\WbBdDsSwWfnrtvux\d_]/.test(source.replaceAll('\\\\', ''))) throw error
    return new RegExp(source)
  }
}

export function loadValidator (code: string): Validator {
  const module = {} as { exports: ((value: unknown) => boolean) & { errors: ErrorObject[] | null } }
  // eslint-disable-next-line no-new-func -- Ajv generates code, and writes all parts of a schema as literals.
  new Function('module', 'runtime', 'require', code)(module, runtime, () => ucs2length)
  const validate = module.exports
  return (json, until = Infinity) => {
    numbers = json.numbers
    deadline = until
    steps = 0
    if (evaluated.length > 0) evaluated.length = 0
    const errors = validate(json.value) ? null : validate.errors
    validate.errors = numbers = null
    return errors
  }
}

import { performance } from 'node:perf_hooks'
import { createContext, Script } from 'node:vm'
import { parentPort } from 'node:worker_threads'
import type { ErrorObject } from 'ajv'
import { violationsMax, type Fault } from '../../../model/schema-violation.ts'
import { CodeCache } from './code-cache.ts'
import type { Job, JobResult } from './job.ts'
import { compileSchema } from './validator/compile.ts'
import { parseExactly, type ExactJson } from './validator/exact-json.ts'
import { duplicateFault, faultsOf } from './validator/faults.ts'
import { InvalidSchema } from './validator/keywords.ts'
import { loadValidator, TooMuchWork, type Validator } from './validator/runtime.ts'

/* The program of a worker thread. It runs one job at a time. */

interface Compiled {
  code: string
  validate: Validator
}

/** Each fault needs memory, so only the first fault of a larger value is reported. */
const allFaultsLengthMax = 512 * 1024

/** More than `violationsMax`, because Ajv repeats errors. */
const errorsKeptMax = 1000

const caches = { first: new CodeCache<Compiled>(16 * 1024 * 1024), all: new CodeCache<Compiled>(16 * 1024 * 1024) }

const context = createContext({ task: null })
const script = new Script('task()')

/**
 * The timeout of a script also interrupts a regular expression. Unlike the end of the worker, it keeps the caches.
 *
 * @throws TooMuchWork
 */
function within<Result> (limitMs: number, task: () => Result): Result {
  context.task = task
  try {
    return script.runInContext(context, { timeout: Math.max(1, Math.ceil(limitMs)) }) as Result
  } catch (error) {
    const isOver = error instanceof RangeError || (error as NodeJS.ErrnoException).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT'
    throw isOver ? new TooMuchWork() : error
  } finally {
    context.task = null
  }
}

function compiled (schema: string, errors: keyof typeof caches, limitMs: number): Compiled {
  let entry = caches[errors].get(schema)
  if (entry !== undefined) return entry
  entry = within(limitMs, () => {
    const code = compileSchema(schema, errors === 'all')
    return { code, validate: loadValidator(code) }
  })
  caches[errors].set(schema, entry, entry.code.length)
  return entry
}

function run ({ schema, values, limitMs, wantsCode }: Job): JobResult {
  const { code, validate } = compiled(schema, 'first', limitMs)
  const lines = values.length === 0 ? [] : Buffer.from(values.buffer, values.byteOffset, values.length).toString().split('\n')
  const invalid: Array<{ line: number, json: ExactJson, errors: ErrorObject[] }> = []
  within(limitMs, () => {
    for (let line = 0; line < lines.length && invalid.length <= violationsMax; line++) {
      const json = parseExactly(lines[line]!)
      const errors = validate(json)
      if (errors !== null || json.duplicate !== null) invalid.push({ line, json, errors: errors ?? [] })
    }
  })
  let isTruncated = false
  const end = performance.now() + limitMs
  for (const value of invalid) {
    if (value.errors.length === 0) continue
    const all = lines[value.line]!.length > allFaultsLengthMax ? null : allErrors(schema, value.json, end)
    isTruncated ||= all === null || all.length > errorsKeptMax
    value.errors = (all ?? value.errors).slice(0, errorsKeptMax)
  }
  const faults: Array<{ line: number, fault: Fault }> = []
  const describe = (): void => {
    for (const { line, json, errors } of invalid) {
      if (json.duplicate !== null) faults.push({ line, fault: duplicateFault(json) })
      for (const fault of faultsOf(errors, json, violationsMax + 1 - faults.length)) faults.push({ line, fault })
    }
  }
  if (invalid.length > 0) within(limitMs, describe)
  return { result: 'checked', faults, isTruncated, code: wantsCode ? code : null }
}

/** Returns null if the search takes until `end`. */
function allErrors (schema: string, json: ExactJson, end: number): ErrorObject[] | null {
  if (performance.now() >= end) return null
  try {
    const { validate } = compiled(schema, 'all', end - performance.now())
    return within(end - performance.now(), () => validate(json))
  } catch (error) {
    if (error instanceof TooMuchWork) return null
    throw error
  }
}

// The first compilation is slow, and must not count for a job.
compileSchema('{"properties":{"a":{"type":"integer","minimum":0}},"required":["a"]}', false)

parentPort!.on('message', (job: Job) => {
  let result: JobResult
  try {
    result = run(job)
  } catch (error) {
    if (error instanceof InvalidSchema) result = { result: 'invalid-schema', reason: error.message.slice(0, 1000) }
    else if (error instanceof TooMuchWork) result = { result: 'too-slow' }
    else throw error
  }
  parentPort!.postMessage(result)
})

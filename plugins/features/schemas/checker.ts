import { performance } from 'node:perf_hooks'
import { matchesPattern } from '../../../model/key-pattern.ts'
import { Problem } from '../../../model/problem.ts'
import { violationsMax, type Violation, type Violations } from '../../../model/schema-violation.ts'
import { nextTurn, Slices } from '../../../lib/pacing/slices.ts'
import type { SchemaRow } from '../../../storage/rows/catalog.ts'
import type { BoundValue } from './bindings.ts'
import { CodeCache } from './code-cache.ts'
import { jobBytesMax, linesOf, type JobResult } from './job.ts'
import { Lane } from './lane.ts'
import { requiresSealing, sealingViolation } from './sealing.ts'
import { JointJobs } from './joint-jobs.ts'
import { parseExactly } from './validator/exact-json.ts'
import { loadValidator, type Validator } from './validator/runtime.ts'

export interface CheckerOptions {
  /** Memory limit of each worker. */
  heapMegabytesMax: number
  /** Timeout for a job that waits for a worker. */
  waitSeconds: number
}

/** The values that one schema applies to, with their positions in the list of all values. */
interface Batch {
  schema: SchemaRow
  from: string
  values: Array<{ value: BoundValue, place: number }>
  bytes: number
}

interface Found {
  violation: Violation
  place: number
}

interface InlineValidator {
  /** Null if the code is too long for the main thread. */
  validate: Validator | null
  /** Number of checks in a row that have reached their deadline. */
  late: number
  pausedUntil: number
}

/** Limits of the main thread. The sizes bound the time between two keywords, in which a validator cannot stop. */
const inline = {
  valueBytesMax: 16 * 1024, schemaLengthMax: 16 * 1024, codeLengthMax: 256 * 1024, valueMs: 1, turnMs: 4,
}

/** After this many late checks in a row, the main thread leaves a schema to the workers for `pauseMs`. */
const lateMax = 4
const pauseMs = 1000

const quickLaneMs = 250
const slowLaneMs = 2000
const slowLaneMsPerByte = 1000 / (1024 * 1024)

/** After a timeout in the quick lane, the jobs of a schema go to the slow lane for this time. */
const slowForMs = 60_000

/** Limits the memory for many small values with many schemas. */
const batchedValuesMax = 100_000

/**
 * Checks values against schemas (docs/decisions/0100). The main thread accepts small valid values. Two workers do the
 * rest: all jobs start in the quick lane, and move to the slow lane if they need more time.
 */
export class SchemaChecker {
  readonly #options: CheckerOptions
  readonly #lanes: { quick: Lane, slow: Lane }
  readonly #joint: JointJobs
  readonly #validators = new CodeCache<InlineValidator>(16 * 1024 * 1024)
  readonly #slowUntil = new WeakMap<SchemaRow, number>()
  /** Time of the checks on the main thread in this turn of the event loop. */
  #spentMs = 0

  constructor (options: CheckerOptions) {
    this.#options = options
    this.#lanes = { quick: new Lane(options.heapMegabytesMax), slow: new Lane(options.heapMegabytesMax) }
    this.#joint = new JointJobs(this.#lanes.quick, quickLaneMs)
  }

  /** Number of running and waiting jobs. */
  get jobs (): number {
    return this.#lanes.quick.size + this.#lanes.slow.size
  }

  /** Returns true if all values are valid. False means that only `check` can decide. */
  acceptsAtOnce (values: readonly BoundValue[]): boolean {
    if (this.#spentMs >= inline.turnMs) return false
    if (this.#spentMs === 0) setImmediate(this.#endTurn)
    const start = performance.now()
    const end = start + inline.turnMs - this.#spentMs
    let now = start
    const isValid = values.every(({ key, data, sources }) => sources.every(({ schemas }) => schemas.every((schema) => {
      const isAccepted = !matchesPattern(schema.pattern, key) ||
        (!requiresSealing(schema) && this.#accepts(schema.text, data, now))
      now = performance.now()
      return isAccepted && now < end
    })))
    this.#spentMs += now - start + Number.EPSILON
    return isValid
  }

  /**
   * Returns the violations, in the order of the values.
   *
   * @param isWanted returns false if the caller no longer waits
   * @param reader the owner of a dry run without the write role. All readers together get the turns of one top-level
   * tenant, and their slow values do not slow down the checks of writes.
   * @throws Problem SCHEMA_TOO_SLOW, SCHEMA_CHECKS_BUSY, INVALID_SCHEMA
   */
  async check (values: readonly BoundValue[], isWanted: () => boolean, reader?: string): Promise<Violations> {
    if (values.length === 0) return { violations: [] }
    // A pause of the garbage collector may have used up the time of the last turn.
    await nextTurn()
    if (reader === undefined && this.acceptsAtOnce(values)) return { violations: [] }
    const found: Found[] = []
    let isTruncated = false
    for await (const batch of batchesOf(values, found)) {
      const { schema: { pattern }, from } = batch
      const result = await this.#run(batch, batch.values[0]!.value.path, isWanted, reader)
      const name = { from, collection: batch.values[0]!.value.collection, pattern }
      if (result.result === 'too-slow') throw new Problem('SCHEMA_TOO_SLOW', name)
      if (result.result === 'invalid-schema') throw storedSchemaProblem(name, result.reason)
      for (const { line, fault } of result.faults) {
        const { value: { tenant, collection, key }, place } = batch.values[line]!
        found.push({ violation: { tenant, collection, key, ...fault, pattern, from }, place })
      }
      isTruncated ||= result.isTruncated || found.length > violationsMax
      if (found.length > violationsMax) break
    }
    isTruncated ||= found.length > violationsMax
    const violations = found.sort((a, b) => a.place - b.place).slice(0, violationsMax).map(({ violation }) => violation)
    return isTruncated ? { violations, truncated: true } : { violations }
  }

  /**
   * @param path the tenant that sets the schema
   * @param reader see `check`
   * @throws Problem INVALID_SCHEMA, SCHEMA_CHECKS_BUSY
   */
  async assertCompiles (text: string, path: readonly number[], isWanted = () => true, reader?: string): Promise<void> {
    const batch = { schema: { pattern: '', revision: 0, text }, from: '', values: [], bytes: 0 }
    const result = await this.#run(batch, path, isWanted, reader)
    if (result.result === 'checked') return
    if (result.result === 'invalid-schema') throw new Problem('INVALID_SCHEMA', { reason: result.reason })
    throw new Problem('INVALID_SCHEMA', { reason: `compiling it takes more than ${slowLaneMs / 1000} seconds. Split it into schemas for single keys` })
  }

  async close (): Promise<void> {
    await Promise.all([this.#lanes.quick.close(), this.#lanes.slow.close()])
  }

  readonly #endTurn = (): void => { this.#spentMs = 0 }

  #accepts (text: string, data: Buffer, now: number): boolean {
    const entry = this.#validators.get(text)
    if (entry?.validate == null || now < entry.pausedUntil || data.length > inline.valueBytesMax) return false
    const deadline = now + inline.valueMs
    try {
      const json = parseExactly(data.toString())
      const isValid = json.duplicate === null && entry.validate(json, deadline) === null
      entry.late = 0
      return isValid
    } catch {
      if (performance.now() > deadline && ++entry.late >= lateMax) entry.pausedUntil = deadline + pauseMs
      return false
    }
  }

  async #run (
    { schema, values, bytes }: Batch, path: readonly number[], isWanted: () => boolean, reader?: string
  ): Promise<JobResult> {
    const { text } = schema
    const data = values.map(({ value }) => value.data)
    const wantsCode = (): boolean => (
      reader === undefined && text.length <= inline.schemaLengthMax && this.#validators.get(text) === undefined)
    const waitMs = this.#options.waitSeconds * 1000
    let deadline = performance.now() + waitMs
    const canStart = (): boolean => isWanted() && performance.now() <= deadline
    const runIn = (lane: Lane, limitMs: number): Promise<JobResult | null> => (
      lane.run(reader === undefined ? path : ['readers', reader], () => (
        canStart() ? { schema: text, values: linesOf(data), limitMs, wantsCode: wantsCode() } : null)))
    const isSlow = performance.now() < (this.#slowUntil.get(schema) ?? 0)
    const canJoin = this.#joint.isUseful && !isSlow && reader === undefined && data.length > 0 && !wantsCode()
    if (canJoin && await this.#joint.accepts(schema, path, { values: data, bytes, isWanted: canStart })) {
      return { result: 'checked', faults: [], isTruncated: false, code: null }
    }
    let result = isSlow ? null : await runIn(this.#lanes.quick, quickLaneMs)
    if (result?.result === 'too-slow' && reader === undefined) this.#slowUntil.set(schema, performance.now() + slowForMs)
    if (isSlow || result?.result === 'too-slow') {
      deadline = performance.now() + waitMs
      result = await runIn(this.#lanes.slow, slowLaneMs + bytes * slowLaneMsPerByte)
    }
    if (result === null) throw new Problem('SCHEMA_CHECKS_BUSY', { waitSeconds: this.#options.waitSeconds })
    if (result.result === 'checked' && result.code !== null) {
      const { code } = result
      const validate = code.length <= inline.codeLengthMax ? loadValidator(code) : null
      this.#validators.set(text, { validate, late: 0, pausedUntil: 0 }, validate === null ? 0 : code.length)
    }
    return result
  }
}

/** An earlier release can have stored a schema that has no exact check. No value passes it. */
function storedSchemaProblem (name: { from: string, collection: string, pattern: string }, reason: string): Problem {
  const [from, collection, pattern] = [name.from, name.collection, name.pattern].map((text) => JSON.stringify(text))
  return new Problem('INVALID_SCHEMA', {
    reason: `${reason}. This is the stored schema ${pattern} of collection ${collection} of tenant ${from}. ` +
      'Nothing was written. Replace or delete the schema',
  })
}

/** @param found gets the values that lack a required seal. They skip all schemas, whose faults would quote them. */
async function * batchesOf (values: readonly BoundValue[], found: Found[]): AsyncGenerator<Batch> {
  const batches = new Map<SchemaRow, Batch>()
  const slices = new Slices()
  let count = 0
  for (const [place, value] of values.entries()) {
    if (count > batchedValuesMax) {
      yield * batches.values()
      batches.clear()
      count = 0
    }
    if (slices.isOver) await slices.next()
    const violation = sealingViolation(value)
    if (violation !== null) {
      if (found.push({ violation, place }) > violationsMax) break
      continue
    }
    for (const { from, schemas } of value.sources) {
      if (slices.isOver) await slices.next()
      for (const schema of schemas) {
        if (!matchesPattern(schema.pattern, value.key)) continue
        const batch = batches.get(schema) ?? { schema, from, values: [], bytes: 0 }
        batches.set(schema, batch)
        batch.values.push({ value, place })
        count++
        batch.bytes += value.data.length
        if (batch.bytes < jobBytesMax) continue
        batches.delete(schema)
        yield batch
      }
    }
  }
  yield * batches.values()
}

import type { SchemaRow } from '../../../storage/rows/catalog.ts'
import { jobBytesMax, linesOf } from './job.ts'
import type { Lane } from './lane.ts'

/** The values of one write. */
interface Part {
  values: Buffer[]
  bytes: number
  isWanted: () => boolean
}

interface JointJob {
  parts: Part[]
  bytes: number
  /** Resolves to the parts that are valid for certain. */
  accepted: Promise<Set<Part>>
}

/**
 * Checks the waiting writes of one tenant against one schema in a single job, because a job costs more than a small
 * value (docs/decisions/0100). A shared job never rejects a value, so no write fails because of another.
 */
export class JointJobs {
  readonly #lane: Lane
  readonly #limitMs: number
  /** The jobs that have not started, by schema and tenant. */
  readonly #open = new WeakMap<SchemaRow, Map<string, JointJob>>()

  constructor (lane: Lane, limitMs: number) {
    this.#lane = lane
    this.#limitMs = limitMs
  }

  /** False if the lane is idle. It would start a job before any part can join. */
  get isUseful (): boolean {
    return this.#lane.size > 0
  }

  /** Resolves to true if all values are valid. False means that they need a job of their own. Requires `isUseful`. */
  async accepts (schema: SchemaRow, path: readonly number[], part: Part): Promise<boolean> {
    const jobs = this.#open.get(schema) ?? new Map<string, JointJob>()
    this.#open.set(schema, jobs)
    const tenant = path.join()
    let job = jobs.get(tenant)
    if ((job?.bytes ?? 0) + part.bytes > jobBytesMax) return false
    if (job === undefined) {
      const parts: Part[] = []
      const close = (): Part[] => {
        jobs.delete(tenant)
        return parts.filter(({ isWanted }) => isWanted())
      }
      job = { parts, bytes: 0, accepted: this.#run(schema, path, close) }
      jobs.set(tenant, job)
    }
    job.parts.push(part)
    job.bytes += part.bytes
    return (await job.accepted).has(part)
  }

  /** @param close returns the parts when the job starts */
  async #run ({ text }: SchemaRow, path: readonly number[], close: () => Part[]): Promise<Set<Part>> {
    let parts: Part[] = []
    const result = await this.#lane.run(path, () => {
      parts = close()
      if (parts.length === 0) return null
      const values = linesOf(parts.flatMap((part) => part.values))
      return { schema: text, values, limitMs: this.#limitMs, wantsCode: false }
    }).catch(() => null) // If a value makes the worker fail, its own job reports the error.
    const isValid = result?.result === 'checked' && result.faults.length === 0
    return new Set(isValid ? parts : [])
  }
}

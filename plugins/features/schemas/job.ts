import type { Fault } from '../../../model/schema-violation.ts'

/** A message to a worker: check values against one schema. Without values, the worker only compiles the schema. */
export interface Job {
  schema: string
  /** One value on each line. */
  values: Uint8Array
  /** The time for each step: compiling, checking, finding all faults, and describing them. */
  limitMs: number
  /** True to get the compiled code. */
  wantsCode: boolean
}

export type JobResult =
  /** `line` is the position of the value in the job. */
  { result: 'checked', faults: Array<{ line: number, fault: Fault }>, isTruncated: boolean, code: string | null } |
  { result: 'invalid-schema', reason: string } |
  { result: 'too-slow' }

/** A job takes no more values once it has this size. */
export const jobBytesMax = 256 * 1024

const lineEnd = Buffer.from('\n')

/** Returns `Job.values`. */
export function linesOf (values: Buffer[]): Buffer {
  return Buffer.concat(values.flatMap((value) => [lineEnd, value]).slice(1))
}

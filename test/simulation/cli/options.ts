import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'

export const help = `Usage: npm run simulate -- [options]

Simulates clusters with random faults and checks all invariants after every step. The seed determines each run.

  --seeds N     run N seeds (default: 100, or 2000 with --mutants)
  --from S      start with seed S (default: 1)
  --seed S      run only seed S and print a trace of its events
  --trace FILE  write the trace to a file (only with --seed)
  --mutants     test the simulator: add one known bug at a time and check that its stored seed violates an
                invariant; otherwise, search for a new seed
  --jobs J      number of processes (default: number of CPUs)
  --help        print this help

Exit codes: 0 success, 1 violated invariant or a mutant that its stored seed does not detect, 2 invalid arguments.
`

export interface SeedsOptions {
  from: number
  /** Maximum number of seeds to run. */
  seeds: number
  /** Number of processes. */
  jobs: number
}

export type Options =
  { mode: 'help' } |
  { mode: 'seed', seed: number, trace: string | null } |
  { mode: 'seeds' | 'mutants' } & SeedsOptions

/** Thrown for invalid arguments. */
export class UsageError extends Error {}

/** @throws UsageError */
export function readOptions (args: string[]): Options {
  const values = parse(args)
  if (values.help) return { mode: 'help' }
  if (values.seed !== undefined) {
    for (const name of ['seeds', 'from', 'jobs', 'mutants'] as const) {
      if (values[name] !== undefined) throw new UsageError(`--${name} cannot be used with --seed`)
    }
    return { mode: 'seed', seed: parseNumber('--seed', values.seed, 0), trace: values.trace ?? null }
  }
  if (values.trace !== undefined) throw new UsageError('--trace requires --seed')
  const mode = values.mutants === true ? 'mutants' : 'seeds'
  return {
    mode,
    from: parseNumber('--from', values.from ?? '1', 0),
    seeds: parseNumber('--seeds', values.seeds ?? (mode === 'mutants' ? '2000' : '100'), 1),
    jobs: parseNumber('--jobs', values.jobs ?? String(availableParallelism()), 1),
  }
}

function parse (args: string[]) {
  try {
    return parseArgs({
      args,
      options: {
        seeds: { type: 'string' },
        from: { type: 'string' },
        seed: { type: 'string' },
        trace: { type: 'string' },
        mutants: { type: 'boolean' },
        jobs: { type: 'string' },
        help: { type: 'boolean' },
      },
    }).values
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
}

function parseNumber (name: string, text: string, min: number): number {
  const number = Number(text)
  if (/^\d+$/.test(text) && number >= min && number <= 0xffff_ffff) return number
  throw new UsageError(`${name} must be an integer from ${min} to ${0xffff_ffff}, got "${text}"`)
}

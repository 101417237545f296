import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { currentCode } from '../environment/code-under-test.ts'
import { replayCommand, simulate } from '../simulation.ts'
import type { SeedsOptions } from './options.ts'
import { Progress } from './progress.ts'
import { Summary } from './summary.ts'
import { Workers } from './workers.ts'

/** Runs one seed and writes its trace to standard output or to a file. Returns the exit code. */
export async function runSeed (seed: number, traceFile: string | null): Promise<number> {
  const { trace, steps, micros, fingerprint, violation } = await simulate(seed, { code: currentCode, trace: true })
  const text = trace.join('\n') + '\n'
  if (traceFile === null) process.stdout.write(text)
  else await writeFile(traceFile, text)
  process.stdout.write(`\nseed ${seed}: ${steps} steps, ${(micros / 1_000_000).toFixed(3)} s virtual time, ` +
    `fingerprint ${fingerprint}\n`)
  if (violation === null) {
    process.stdout.write('no invariant violated\n')
    return 0
  }
  process.stdout.write(`VIOLATED: ${violation.invariant}: ${violation.message}\n`)
  return 1
}

/** Runs many seeds until one fails, and prints a summary. Returns the exit code. */
export async function runSeeds ({ from, seeds, jobs }: SeedsOptions): Promise<number> {
  const workers = new Workers(Math.min(jobs, seeds))
  const progress = new Progress(process.stderr, seeds)
  const summary = new Summary()
  try {
    const failed = await workers.run({ from, count: seeds, codeDir: null }, (result) => {
      summary.add(result)
      progress.step()
      return result.violation !== null
    })
    progress.end()
    process.stdout.write(summary.text(progress.seedsPerSecond))
    if (failed === null) {
      process.stdout.write('\nno invariant violated\n')
      return 0
    }
    const { seed } = failed
    const traceFile = join(tmpdir(), `changewell-seed-${seed}.txt`)
    await runSeed(seed, traceFile)
    process.stdout.write(`trace: ${traceFile}\nto repeat this run: ${replayCommand(seed)}\n`)
    return 1
  } finally {
    workers.stop()
  }
}

import { spawn, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { waitFor } from './wait-for.ts'

export interface Background {
  /** Standard output and standard error so far. */
  output: () => string
  /** Like `waitFor`, but fails at once if the program exits. The error contains the output. */
  waitFor: (condition: () => boolean | Promise<boolean>, what: string) => Promise<void>
}

/** Starts a program that runs until the test ends. */
export function startInBackground (t: Test, program: string, args: string[], options: Pick<SpawnOptions, 'cwd' | 'env'>): Background {
  const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => { output += text })
  const closed = once(child, 'close')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await closed
  })
  return {
    output: () => output,
    waitFor: (condition, what) => waitFor(() => {
      if (child.exitCode !== null) throw new Error(`${program} exited with status ${child.exitCode}`)
      return condition()
    }, what, 120).catch((error: Error) => { throw new Error(`${error.message}\n${output}`) }),
  }
}

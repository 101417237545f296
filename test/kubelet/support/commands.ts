/* Runs programs on the node. Its PATH has kubectl, helm and changewell. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../support/wait-for.ts'
import { assertOnNode } from './on-node.ts'

assertOnNode()

export interface RunOptions {
  input?: string
  cwd?: string
  /** Added to the variables of this process. */
  env?: NodeJS.ProcessEnv
}

export interface Outcome {
  status: number | null
  stdout: string
  stderr: string
}

/** Runs a program that may fail. */
export async function attempt (program: string, args: string[], options: RunOptions = {}): Promise<Outcome> {
  const { input, cwd, env } = options
  const child = spawn(program, args, { cwd, env: { ...process.env, ...env } })
  // A program may end before it reads its input.
  child.stdin.on('error', () => {}).end(input)
  const [[status], stdout, stderr] = await Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)])
  return { status, stdout, stderr }
}

/** Returns the standard output of a program, without white space around it. Rejects if the program fails. */
export async function run (program: string, args: string[], options?: RunOptions): Promise<string> {
  const { status, stdout, stderr } = await attempt(program, args, options)
  if (status !== 0) throw new Error(`"${program} ${args.join(' ')}" has exited with ${status}:\n${stdout}${stderr}`)
  return stdout.trim()
}

export function kubectl (...args: string[]): Promise<string> {
  return run('kubectl', args)
}

export function helm (...args: string[]): Promise<string> {
  return run('helm', args)
}

/** Like `waitFor`, but with the patience that pods need, and with pauses for conditions that start a program. */
export function until (condition: () => boolean | Promise<boolean>, what: string, seconds = 240): Promise<void> {
  return waitFor(async () => await condition() || await sleep(1000, false), what, seconds)
}

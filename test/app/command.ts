import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { program as built } from '../support/build.ts'
import { project } from '../support/project.ts'

export interface RunningCommand {
  child: ChildProcess
  /** All output so far. */
  output: { stdout: string, stderr: string }
  /** Waits until standard output matches the pattern, and returns the output. Rejects if the process exits first. */
  waitForOutput (pattern: RegExp): Promise<string>
  /** Resolves when the process has exited. */
  ended: Promise<CommandResult>
}

export interface CommandResult {
  code: number | null
  stdout: string
  stderr: string
}

/** How to run `changewell`: the command without arguments, and the working directory. */
export interface Installation {
  program: [string, ...string[]]
  cwd: string
}

/** A build blocks the process for seconds, so it must end before the first node or timeout of a test starts. */
const localBuild: Installation = { program: [process.execPath, built()], cwd: project }

/** Starts `changewell` as a child process, and kills it at the end of the test. */
export function start (
  t: Test, args: string[], settings: Record<string, string> = {}, installation: Installation = localBuild
): RunningCommand {
  const { program: [program, ...first], cwd } = installation
  const child = spawn(program, [...first, ...args],
    { cwd, env: { PATH: process.env.PATH, ...settings }, stdio: ['ignore', 'pipe', 'pipe'] })
  t.teardown(() => child.kill('SIGKILL'))
  const output = { stdout: '', stderr: '' }
  child.stdout.setEncoding('utf8').on('data', (text: string) => { output.stdout += text })
  child.stderr.setEncoding('utf8').on('data', (text: string) => { output.stderr += text })
  const ended = once(child, 'close').then(([code]) => ({ code: code as number | null, ...output }))
  async function waitForOutput (pattern: RegExp): Promise<string> {
    while (!pattern.test(output.stdout)) {
      const end = await Promise.race([once(child.stdout, 'data').then(() => null), ended])
      if (end !== null && !pattern.test(output.stdout)) throw new Error(`exited with ${end.code}: ${end.stderr}${end.stdout}`)
    }
    return output.stdout
  }
  return { child, output, waitForOutput, ended }
}

/** Runs `changewell` and waits for its exit. */
export function run (t: Test, args: string[], settings: Record<string, string> = {}): Promise<CommandResult> {
  return start(t, args, settings).ended
}

/** Returns a function that runs `changewell` with the URL of a node in the environment. */
export function commandsOf (t: Test, { url }: { url: string }): (...args: string[]) => Promise<CommandResult> {
  return (...args) => run(t, args, { CHANGEWELL_URL: url })
}

/** Runs `changewell` with a file as its standard input. The command receives the file through a pipe. */
export function runWithInput (
  t: Test, path: string, args: string[], settings: Record<string, string> = {}
): Promise<CommandResult> {
  const { program, cwd } = localBuild
  return start(t, args, settings, { program: ['sh', '-c', `cat ${path} | "$0" "$@"`, ...program], cwd }).ended
}

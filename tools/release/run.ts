import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ExplainedError } from '../../lib/explained-error.ts'

/**
 * Runs a program, and returns its standard output.
 *
 * @throws ExplainedError with all its output, if it fails
 */
export function run (cwd: string, program: string, ...args: string[]): string {
  const { status, error, stdout, stderr } = spawnSync(program, args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 })
  if (status === 0) return stdout
  throw new ExplainedError(`"${[program, ...args].join(' ')}" failed. Nothing was changed.\n${error?.message ?? stdout + stderr}`)
}

/** Returns the relative paths of the files that Git tracks. Other files, such as keys, must not get into a package. */
export function trackedFiles (checkout: string): string[] {
  return run(checkout, 'git', 'ls-files', '-z').split('\0').filter((path) => path !== '' && existsSync(join(checkout, path)))
}

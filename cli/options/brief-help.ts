import { argv, stderr, stdout } from 'node:process'

/**
 * Returns true if the help goes to a terminal, and `--all` is not set. Scripts can read the help, so a pipe gets all.
 *
 * @param context `error` is true if the help goes to standard error
 */
export function isBriefHelp ({ error }: { error?: boolean } = {}): boolean {
  return (error === true ? stderr : stdout).isTTY && !argv.includes('--all')
}

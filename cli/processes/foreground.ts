/*
 * A shell runs its trap only after the command in the foreground has ended, so it cannot pass a signal on to it.
 * It can for a job in the background. Such a job is recognizable, because POSIX gives it /dev/null as its input, and
 * lets it ignore SIGINT and SIGQUIT.
 */
import { fstatSync, openSync, readlinkSync, statSync } from 'node:fs'
import { readProc } from './read-proc.ts'

export interface Member {
  pid: number
  parent: number
}

const shell = /^(?:[^\0]*\/)?(?:sh|ash|bash|dash|ksh|mksh|zsh)\0/

/** A shell opens /dev/null only for reading. */
const backgroundInput = '/dev/null 0'

/** The bits of SIGINT and SIGQUIT. A job in the background ignores both, until it sets a handler. */
const backgroundSignals = 0b110
const interruptSignal = 0b010

let emptyInput: number | undefined

/** Returns a descriptor of /dev/null that differs from the input of a job in the background. */
export function openEmptyInput (): number {
  return (emptyInput ??= openSync('/dev/null', 'r+'))
}

/** Returns the standard input of this process, or its equivalent from `openEmptyInput`. */
export function inheritedInput (): number {
  const input = fstatSync(0)
  return input.isCharacterDevice() && input.rdev === statSync('/dev/null').rdev ? openEmptyInput() : 0
}

/** Returns the processes that a shell runs in the foreground, also through further shells. Another program has none. */
export function foregroundOf (pid: number, members: Member[]): number[] {
  if (!shell.test(readProc(`${pid}/cmdline`)) || isDashInWait(pid)) return []
  const children = members.filter(({ parent }) => parent === pid).map((child) => child.pid)
  const input = inputOf(pid)
  // The later commands of a pipeline, such as tee, end with their input.
  let found = children
    .filter((child) => input !== undefined && inputOf(child) === input)
    // A job in the background can keep the input with `<&0`. Node.js resets ignored signals, so such a
    // job of bash looks like a command in the foreground, and can get a signal twice.
    .filter((child) => (ignoredBy(child) & ~ignoredBy(pid) & interruptSignal) === 0)
  if (found.length === 0 && !children.some(isInBackground)) found = children
  return found.flatMap((child) => [child, ...foregroundOf(child, members)])
}

/** Only in its command `wait`, dash waits for a signal. Bash always waits in the same way. */
function isDashInWait (pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/exe`).endsWith('/dash') && readProc(`${pid}/wchan`).includes('sigsuspend')
  } catch {
    return false
  }
}

function isInBackground (pid: number): boolean {
  return inputOf(pid) === backgroundInput || (ignoredBy(pid) & backgroundSignals) !== 0
}

/** Returns a bit for each of the signals 1 to 4 that a process ignores. */
function ignoredBy (pid: number): number {
  return parseInt(/^SigIgn:.*(.)$/m.exec(readProc(`${pid}/status`))?.[1] ?? '0', 16)
}

/** Returns the file and the access mode of the standard input. See proc_pid_fdinfo(5). */
function inputOf (pid: number): string | undefined {
  try {
    const flags = /^flags:\s*(\d+)/m.exec(readProc(`${pid}/fdinfo/0`))![1]!
    return `${readlinkSync(`/proc/${pid}/fd/0`)} ${parseInt(flags, 8) & 0b11}`
  } catch {
    return undefined
  }
}

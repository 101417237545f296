import { argv, stderr } from 'node:process'
import { Argument, InvalidArgumentError, type Command } from 'commander'
import type { Lock } from '../../../clients/node/src/lock.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { environmentWith } from '../../../app/config.ts'
import { forwardSignals } from '../../processes/forward-signals.ts'
import { exitLike, Program, type Exit } from '../../processes/program.ts'
import { durationOption } from '../../options/duration.ts'
import { keyPath } from '../../api/paths.ts'
import { exitWith, stopSignals } from '../../processes/process-group.ts'
import type { Target } from '../../api/target.ts'
import { addWithholdOption } from '../../processes/withhold-credentials.ts'
import { DeadlineWatchdog } from '../../processes/deadline-watchdog.ts'
import { exitCodes } from '../../writes/lock-exit-codes.ts'
import { explained, openClient } from '../../api/open-client.ts'

export interface LockOptions {
  url: string
  /** In seconds, like `timeout`. */
  ttl: number
  timeout?: number
}

/** The time between SIGTERM and SIGKILL. SIGKILL comes after 80 % of the lease, so SIGTERM comes after two thirds. */
const graceFraction = 0.8 - 2 / 3
const graceMsMax = 10_000

/** If the release takes longer, the lock ends with its lease. */
const releaseMs = 5000

export function nameArgument (description: string): Argument {
  return new Argument('<name>', description).argParser((name) => {
    if (name === '') throw new InvalidArgumentError('The name must not be empty.')
    return name
  })
}

/**
 * Returns the words after `--`. The parser ignores where `--` is: if an argument is missing, it takes the program
 * in its place, and the first argument of the program would run.
 */
export function programWords (): string[] {
  return argv.includes('--') ? argv.slice(argv.indexOf('--') + 1) : []
}

/** Adds the options and the help that `lock` and `elect` have in common. */
export function addLockOptions (command: Command): Command {
  return addWithholdOption(command)
    .addOption(durationOption('--ttl <duration>', 'If this command stops responding, the next waiter continues after this time').default(15, '15s'))
    .addOption(durationOption('--timeout <duration>', 'Maximum time to wait. 0 does not wait. (default: no limit)', [0, 24]))
    .addHelpText('after', `
The program gets the variables CHANGEWELL_FENCING_TOKEN and CHANGEWELL_LOCK, which "put --if-lock" and "rm --if-lock" use.
If no node renews the lock, the program gets SIGTERM and then SIGKILL, before another program can start.

Exit codes, in addition to those of the program:
  ${exitCodes.timeout}   The timeout has ended. The program did not start.
  ${exitCodes.lost}   The lock was lost while the program was running.
  126  The program cannot start.
  127  The program does not exist.`)
}

/**
 * Runs a program while this process holds a lock, and then exits like the program.
 *
 * @param value undefined stores the host name and the process id
 */
export async function runLocked (
  target: Target, name: string, value: unknown, words: string[], options: LockOptions
): Promise<never> {
  const lock = await acquire(target, name, value, options)
  const exit = await supervise(lock, target, words, options.ttl * 1000).finally(async () => {
    await lock.release({ timeoutMs: Math.min(releaseMs, options.ttl * 1000) }).catch(({ message }: Error) => {
      stderr.write(`changewell: warning: cannot release the lock, so it ends with its lease. ${message}\n`)
    })
  })
  exitLike(exit)
}

async function acquire (target: Target, name: string, value: unknown, options: LockOptions): Promise<Lock> {
  const { url, ttl, timeout } = options
  const client = await openClient(url, target.tenant)
  const waiting = new AbortController()
  const stop = (signal: NodeJS.Signals): void => waiting.abort(signal)
  // Without a handler, the key would block later waiters until its lease ends.
  for (const signal of stopSignals) process.once(signal, stop)
  const timers = [
    timeout ? setTimeout(() => waiting.abort(), timeout * 1000) : undefined,
    stderr.isTTY ? setTimeout(() => stderr.write(`changewell: waiting for ${name}\n`), 1000) : undefined,
  ]
  try {
    const lock = await client.lock(target.collection, name, {
      ttlSeconds: ttl, value, wait: timeout !== 0, signal: waiting.signal,
    })
    if (lock !== undefined) return lock
  } catch (error) {
    if (!waiting.signal.aborted) throw explained(error, 'PUT', url)
    if (typeof error === 'string') exitWith(error as NodeJS.Signals)
  } finally {
    // The signal handlers stay. Node.js drops a signal that has just arrived if its last handler is removed.
    timers.forEach(clearTimeout)
  }
  const reason = timeout === 0 ? `another program holds ${name}` : `did not get ${name} within ${timeout}s`
  throw new ExplainedError(`${reason}. The program did not start. To list the holders, run: changewell leases`, exitCodes.timeout)
}

/** Resolves when all processes of the program have ended. */
async function supervise (lock: Lock, target: Target, words: string[], ttlMs: number): Promise<Exit> {
  const graceMs = Math.min(graceFraction * ttlMs, graceMsMax)
  const variable: [string, string] = ['CHANGEWELL_LOCK', keyPath(target, lock.key)]
  const watchdog = new DeadlineWatchdog(variable)
  let program: Program | undefined
  let timer: NodeJS.Timeout | undefined
  let isLost = false

  function lose (stopMs: number): void {
    if (isLost) return
    isLost = true
    clearTimeout(timer)
    void program?.stop(stopMs / 1000)
    const reason = lock.signal.reason?.message ?? lock.renewalFailure
    stderr.write(`changewell: lost the lock, stopping ${words[0]}. ${reason}\n`)
  }

  function check (): void {
    const { remainingMs } = lock
    if (remainingMs <= graceMs) return lose(remainingMs)
    watchdog.set(program!.pid, () => lock.remainingMs)
    timer = setTimeout(check, Math.min(remainingMs - graceMs, graceMs / 2))
  }

  // After a revocation, the next holder has already started. The program still gets its time to end cleanly.
  const onAbort = (): void => lose(lock.signal.reason.code === 'LEASE_UNCONFIRMED' ? 0 : graceMs)
  forwardSignals(() => program)
  let exit: Exit
  try {
    watchdog.set(undefined, () => lock.remainingMs)
    program = await Program.start(words, environmentWith([['CHANGEWELL_FENCING_TOKEN', String(lock.token)], variable]))
    watchdog.set(program.pid, () => lock.remainingMs)
    lock.signal.addEventListener('abort', onAbort)
    check()
    exit = await program.ended
  } finally {
    // The lock remains until the last process has ended.
    if (await watchdog.finish() || !lock.isHeld) lose(0)
    clearTimeout(timer)
    lock.signal.removeEventListener('abort', onAbort)
  }
  return isLost ? { code: exitCodes.lost, signal: null } : exit
}

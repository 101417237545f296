import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import type { Writable } from 'node:stream'

export const stopSignals = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const

const watchdogScript = `
read leader
read line && exit
[ "$leader" ] && kill -KILL -$leader $leader
[ "$1" ] && for pid in $(grep -lsF -e "$1" /proc/[0-9]*/environ | cut -d / -f 3); do
  session=\${2:-\${leader:-$pid}}
  grep -qs ") . [0-9]* [0-9]* $session " /proc/$pid/stat && kill -KILL -$pid $pid
done`

/**
 * Starts a process that kills a program if this process is killed. Write the process id of the program as the first
 * line, and an empty line when the program may outlive this process.
 *
 * @param marker a unique text in the environment of the program. On Linux, it identifies the processes outside the
 * program's process group, and the program itself if this process is killed before it has written the id.
 * @param session the session of the program, unless it has its own
 */
export function startWatchdog (marker = '', session?: number): Writable {
  const words = ['-c', watchdogScript, 'watchdog', marker, String(session ?? '')]
  const { stdin } = spawn('/bin/sh', words, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  return stdin.on('error', () => {})
}

/**
 * Returns false if there is no such process.
 *
 * @param pid a negative number is a process group
 */
export function sendSignal (pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal)
  } catch {
    return false
  }
}

/** Makes Ctrl-Z also suspend a process group in another session. Returns a function that ends this. */
export function forwardSuspension (group: number): () => void {
  function suspend (): void {
    // The kernel discards SIGTSTP for a group whose parent is in another session.
    sendSignal(-group, 'SIGSTOP')
    // Without a listener, this call returns when the process continues.
    process.kill(process.pid, 'SIGTSTP')
    sendSignal(-group, 'SIGCONT')
    process.once('SIGTSTP', suspend)
  }
  process.once('SIGTSTP', suspend)
  return () => process.off('SIGTSTP', suspend)
}

/** Ends this process as if it had no handler for the signal. */
export function exitWith (signal: NodeJS.Signals): never {
  // Node.js would ignore some other signals, or write a core dump.
  if (stopSignals.some((each) => each === signal)) process.removeAllListeners(signal).kill(process.pid, signal)
  // The first process of a container ignores signals without a handler.
  process.exit(128 + constants.signals[signal])
}

import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import type { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'

export const stopSignals = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const

const watchdogScript = `
read groups || groups=\${1:+$(grep -lsF -e "$1" /proc/[0-9]*/environ | cut -d / -f 3)}
read line || for group in $groups; do kill -KILL -$group; done`

/**
 * Starts a process that kills a process group if this process is killed. Write the id of the group as the first line,
 * and an empty line when the group may outlive this process.
 *
 * @param marker a unique text in the environment of the group's leader. On Linux, it identifies the group if this
 * process is killed before it has written the id.
 */
export function startWatchdog (marker = ''): Writable {
  const { stdin } = spawn('/bin/sh', ['-c', watchdogScript, 'watchdog', marker], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  return stdin.on('error', () => {})
}

/** Sends a signal to a process group, and kills the processes that remain after the grace period. */
export async function endGroup (group: number, signal: NodeJS.Signals, graceMs: number): Promise<void> {
  const deadline = performance.now() + graceMs
  signalGroup(group, signal)
  while (signalGroup(group, 0) && performance.now() < deadline) await sleep(20)
  signalGroup(group, 'SIGKILL')
}

/** Returns false if the group has no process left. */
export function signalGroup (group: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-group, signal)
  } catch {
    return false
  }
}

/** Ends this process as if it had no handler for the signal. */
export function exitWith (signal: NodeJS.Signals): never {
  // Node.js would ignore some other signals, or write a core dump.
  if (stopSignals.some((each) => each === signal)) process.removeAllListeners(signal).kill(process.pid, signal)
  // The first process of a container ignores signals without a handler.
  process.exit(128 + constants.signals[signal])
}

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { endGroup, exitWith, startWatchdog, stopSignals } from '../process-group.ts'

const retryMsMin = 1000
const retryMsMax = 60_000

/** Time for a script to end after a signal. Then it is killed. */
const graceMs = 3000

/** Time for the last output of a script. A program that the script has started can keep the pipes open. */
const outputMs = 200

export interface ScriptOptions {
  /** Standard input of the script. */
  input?: Buffer
  timeoutSeconds?: number
  /** Receives standard output and standard error. By default, the script shares both with this process. */
  onOutput?: (text: string) => void
  /** Runs before this process ends because of a signal. */
  onStop?: () => Promise<void>
}

/**
 * Runs a shell command with the text as its standard input. Repeats the command until it exits with 0, and waits longer
 * after each failure.
 */
export async function runUntilSuccess (script: string, input: Buffer): Promise<void> {
  for (let retryMs = retryMsMin; ; retryMs = Math.min(retryMs * 2, retryMsMax)) {
    const failure = await runScript(script, { input })
    if (failure === null) return
    stderr.write(`changewell: ${script} failed (${failure}). Trying again in ${retryMs / 1000} s.\n`)
    await sleep(retryMs)
  }
}

/**
 * Runs a script in its own process group, which ends with this process. Otherwise, the script could finish after a
 * later run and apply an old value last.
 *
 * @returns null after a success, or the cause of the failure, such as `exit code 1`
 */
export async function runScript (script: string, options: ScriptOptions): Promise<string | null> {
  const { input, timeoutSeconds, onOutput, onStop } = options
  let stopping: Promise<never> | undefined
  const stop = (signal: NodeJS.Signals): void => {
    stopping ??= endGroup(child.pid!, signal, graceMs).then(onStop).then(() => exitWith(signal))
  }
  for (const signal of stopSignals) process.on(signal, stop)
  const watchdog = startWatchdog()
  const output = onOutput === undefined ? 'inherit' : 'pipe'
  // The shell reports its group before it runs the script, because this process can be killed at any moment.
  const child = spawn('/bin/sh', ['-c', 'echo $$ >&3; exec /bin/sh -c "$0" 3>&-', script],
    { detached: true, stdio: ['pipe', output, output, watchdog] })
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', onOutput!)
  // A script does not have to read its input.
  child.stdin!.on('error', () => {}).end(input)
  let timeout: Promise<void> | undefined
  const timer = timeoutSeconds === undefined
    ? undefined
    : setTimeout(() => { timeout = endGroup(child.pid!, 'SIGTERM', graceMs) }, timeoutSeconds * 1000)
  const closed = once(child, 'close')
  const [code, signal] = await once(child, 'exit') as [number | null, NodeJS.Signals | null]
  clearTimeout(timer)
  await Promise.all([Promise.race([closed, sleep(outputMs)]), timeout])
  // An interrupted run does not count, even if the script exits with 0.
  if (stopping !== undefined) await stopping
  watchdog.end('\n')
  for (const signal of stopSignals) process.off(signal, stop)
  if (timeout !== undefined) return `no result after ${timeoutSeconds} s`
  return code === 0 ? null : signal ?? `exit code ${code}`
}

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../lib/retry.ts'
import { openEmptyInput } from './foreground.ts'
import { exitWith, forwardSuspension, startWatchdog, stopSignals } from './process-group.ts'
import { ProcessTree } from './process-tree.ts'
import { startOutputRelay } from './output-relay.ts'

const retryMsMin = 1000
const retryMsMax = 60_000

/** Time for a script to end after a signal. Then it is killed. */
const graceMs = 3000

/** Time for the last output of a script. A program that the script has started can keep the pipes open. */
const outputMs = 1000

/** The shell reports its id before it runs the script, because this process can be killed at any moment. */
const launcher = 'echo $$ >&3; exec 3>&-; exec /bin/sh -c "$0"'

/** On Linux, a script can open a here-document as /dev/stdin, but not a pipe of Node.js, which is a socket. */
const launcherWithInput = `${launcher} <<END\n$(cat)\nEND`

export interface ScriptOptions {
  /** Standard input of the script: text that ends with one line break. */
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
  for (let step = 0; ; step++) {
    const failure = await runScript(script, { input })
    if (failure === null) return
    const retryMs = backoffMs(step, retryMsMin, retryMsMax)
    stderr.write(`changewell: ${script} failed (${failure}). Trying again in ${retryMs / 1000} s.\n`)
    await sleep(retryMs)
  }
}

/**
 * Runs a script in its own session. A running script ends with this process. Otherwise, it could finish after a
 * later run and apply an old value last.
 *
 * @returns null after a success, or the cause of the failure, such as `exit code 1`
 */
export async function runScript (script: string, options: ScriptOptions): Promise<string | null> {
  const { input, timeoutSeconds, onOutput, onStop } = options
  let tree: ProcessTree | undefined
  let stopping: Promise<never> | undefined
  const stop = (signal: NodeJS.Signals): void => {
    stopping ??= Promise.resolve(tree?.end(graceMs, signal)).then(onStop).then(() => exitWith(signal))
  }
  for (const signal of stopSignals) process.on(signal, stop)
  const relay = onOutput === undefined ? undefined : startOutputRelay(onOutput)

  const watchdog = startWatchdog()
  const output = relay?.input ?? 'inherit'
  const child = spawn('/bin/sh', ['-c', input === undefined ? launcher : launcherWithInput, script],
    { detached: true, stdio: [input === undefined ? openEmptyInput() : 'pipe', output, output, watchdog] })
  tree = new ProcessTree(child)
  const endForwarding = forwardSuspension(child.pid!)
  const outputEnded = relay?.closeInput()
  // The shell can be killed before it has read its input.
  child.stdin?.on('error', () => {}).end(input)
  let timeout: Promise<void> | undefined
  const timer = timeoutSeconds === undefined
    ? undefined
    : setTimeout(() => { timeout = tree!.end(graceMs) }, timeoutSeconds * 1000)
  const [code, signal] = await once(child, 'exit') as [number | null, NodeJS.Signals | null]
  clearTimeout(timer)
  await timeout
  // An interrupted run does not count, even if the script exits with 0.
  if (stopping !== undefined) await stopping

  // The remaining processes are services that the script has started.
  tree = undefined
  endForwarding()
  watchdog.end('\n')
  await waitAtMost(outputMs, outputEnded)
  if (stopping !== undefined) await stopping
  for (const signal of stopSignals) process.off(signal, stop)
  if (timeout !== undefined) return `no result after ${timeoutSeconds} s`
  return code === 0 ? null : signal ?? `exit code ${code}`
}

async function waitAtMost (ms: number, promise: Promise<void> | undefined): Promise<void> {
  const done = new AbortController()
  await Promise.race([promise, sleep(ms, undefined, { signal: done.signal })])
  done.abort()
}

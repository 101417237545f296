import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { CapturedOutput } from './captured-output.ts'
import { sendSignal, startWatchdog } from './process-group.ts'
import { ProcessTree } from './process-tree.ts'

/** As in `runScript`, the shell reports its id to the watchdog. */
const launcher = 'echo $$ >&3; exec 3>&- 1>&2; exec /bin/sh -c "$0"'

export interface ProbeScriptOptions {
  env: NodeJS.ProcessEnv
  /** Kills the script and its children. */
  signal: AbortSignal
  /** Receives standard output and standard error. By default, both are discarded. */
  output?: CapturedOutput | undefined
}

/**
 * Runs a script in its own session. Unlike `runScript`, it handles no signals, and leaves no process behind.
 *
 * @returns null after a success, or the cause of the failure, such as `exit code 1`
 */
export async function runProbeScript (
  script: string, { env, signal, output }: ProbeScriptOptions
): Promise<string | null> {
  const watchdog = startWatchdog()
  let child: ChildProcess | undefined
  let killed: Promise<void> | undefined
  const kill = (): void => { killed = new ProcessTree(child!).end(0) }
  try {
    try {
      child = spawn('/bin/sh', ['-c', launcher, script],
        { env, detached: true, stdio: ['ignore', 'ignore', output?.target ?? 'ignore', watchdog] })
    } finally {
      output?.attach(child)
    }
    await once(child, 'spawn')
    signal.addEventListener('abort', kill)
    if (signal.aborted) kill()
    const [code, cause] = await once(child, 'exit') as [number | null, NodeJS.Signals | null]
    sendSignal(-child.pid!, 'SIGKILL')
    await killed
    await output?.finish()
    return code === 0 ? null : cause ?? `exit code ${code}`
  } finally {
    signal.removeEventListener('abort', kill)
    watchdog.end('\n\n')
  }
}

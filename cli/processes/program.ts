import { spawn, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { CapturedOutput } from './captured-output.ts'
import { inheritedInput } from './foreground.ts'
import { exitWith, sendSignal, forwardSuspension, startWatchdog } from './process-group.ts'
import { ProcessTree, terminalSession, type JointSession } from './process-tree.ts'

export interface Exit {
  code: number | null
  signal: NodeJS.Signals | null
}

export interface ProgramOptions {
  /**
   * At a terminal, the program stays in the process group of this process, so that it can open /dev/tty. Otherwise, it
   * has its own session, which identifies its processes more reliably. Node.js cannot create a process group without a
   * session, and a new session has no terminal.
   */
  sharesTerminal?: boolean
  /** By default, the program shares standard error with this process. */
  errorOutput?: CapturedOutput | undefined
}

/** This variable identifies the processes of a program. */
export const markerVariable = '_CHANGEWELL_RUN'

/** Time for the processes that a program leaves behind. Then they are killed. */
const leftoverMs = 3000

const interruptions: NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT']

/** A running program. None of its processes outlives its main process or this process. */
export class Program {
  /** Resolves when the main process has ended. */
  readonly exited: Promise<Exit>
  /** Resolves when all processes have ended. */
  readonly ended: Promise<Exit>
  readonly #child: ChildProcess
  readonly #tree: ProcessTree
  readonly #hasOwnGroup: boolean
  #stopped: Promise<void> | undefined

  private constructor (child: ChildProcess, shared: JointSession | undefined, release: () => Promise<void>) {
    this.#child = child
    this.#tree = new ProcessTree(child, shared)
    this.#hasOwnGroup = shared === undefined
    const endForwarding = this.#hasOwnGroup ? forwardSuspension(this.pid) : undefined
    this.exited = once(child, 'exit').then(([code, signal]) => ({ code, signal }))
    this.ended = this.exited.then(async (exit) => {
      await (this.#stopped ?? this.#tree.end(leftoverMs))
      endForwarding?.()
      await release()
      return exit
    })
  }

  /** @throws ExplainedError with the exit code of a shell: 127 for a missing program, 126 for other failures */
  static async start (
    [file, ...words]: string[], environment: NodeJS.ProcessEnv, options: ProgramOptions = {}
  ): Promise<Program> {
    const { sharesTerminal = false, errorOutput } = options
    let child: ChildProcess | undefined
    const marker = randomUUID()
    const session = sharesTerminal ? terminalSession() : undefined
    const shared = session === undefined ? undefined : { session, marker }
    const watchdog = startWatchdog(marker, session)
    try {
      // A shell in between could report the id itself, but would drop variables with names such as db.host.
      const env = { ...environment, [markerVariable]: marker }
      const stdio = [inheritedInput(), 1, errorOutput?.target ?? 2]
      child = spawn(file!, words, { env, detached: shared === undefined, stdio })
      if (child.pid === undefined) await once(child, 'spawn')
      watchdog.write(`${child.pid}\n`)
      return new Program(child, shared, async () => {
        watchdog.end('\n')
        await errorOutput?.finish()
      })
    } catch (error) {
      watchdog.end('\n\n')
      const { code } = error as NodeJS.ErrnoException
      const fix = code === 'E2BIG' ? 'The variables are too large in total.' : 'Check its name and its permissions.'
      throw new ExplainedError(`cannot start ${file} (${code}). ${fix}`, code === 'ENOENT' ? 127 : 126)
    } finally {
      errorOutput?.attach(child)
    }
  }

  /** Also the id of its process group and of its session, unless it shares a terminal. */
  get pid (): number {
    return this.#child.pid!
  }

  /** True until the main process has ended. */
  get isRunning (): boolean {
    return this.#tree.isMainRunning
  }

  /** Sends a signal to the main process. A request to stop also reaches the command that a shell waits for. */
  signal (signal: NodeJS.Signals): void {
    if (!this.isRunning) return
    if (interruptions.includes(signal)) this.#tree.interrupt(signal)
    else sendSignal(this.pid, signal)
  }

  /** Passes on a signal for the process group of this process. A program in the same group already has it. */
  signalGroup (signal: NodeJS.Signals): void {
    if (this.#hasOwnGroup) sendSignal(-this.pid, signal)
  }

  /** Sends SIGTERM, first to the main process. Kills all processes that remain after the timeout. */
  async stop (timeoutSeconds: number): Promise<Exit> {
    await (this.#stopped = this.#tree.end(timeoutSeconds * 1000))
    return await this.ended
  }
}

/** Ends this process in the same way as a program. */
export function exitLike ({ code, signal }: Exit): never {
  return signal === null ? process.exit(code!) : exitWith(signal)
}

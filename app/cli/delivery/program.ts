import { spawn, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { ExplainedError } from '../../../model/explained-error.ts'
import { endGroup, exitWith, signalGroup, startWatchdog } from '../process-group.ts'

export interface Exit {
  code: number | null
  signal: NodeJS.Signals | null
}

/** Commands pass these signals on to their program. */
export const forwardedSignals = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const

/** A terminal or a service manager sends these signals to all processes of a program. */
const groupSignals: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGWINCH']

/** Time for the processes that a program leaves behind. Then they are killed. */
const leftoverMs = 3000

/** A running program in its own process group. No process of the group outlives the program or this process. */
export class Program {
  /** Resolves when the program and all its processes have ended. */
  readonly ended: Promise<Exit>
  readonly #child: ChildProcess
  #isStopping = false

  private constructor (child: ChildProcess, release: () => void) {
    this.#child = child
    this.ended = once(child, 'exit').then(async ([code, signal]) => {
      if (!this.#isStopping) await endGroup(child.pid!, 'SIGTERM', leftoverMs)
      release()
      return { code, signal }
    })
  }

  /** @throws ExplainedError with the exit code of a shell: 127 for a missing program, 126 for other failures */
  static async start ([file, ...words]: string[], environment: NodeJS.ProcessEnv): Promise<Program> {
    const marker = randomUUID()
    const watchdog = startWatchdog(marker)
    try {
      // A shell in between could report the group itself, but would drop variables with names such as db.host.
      const child = spawn(file!, words, { env: { ...environment, _CHANGEWELL_RUN: marker }, detached: true, stdio: 'inherit' })
      if (child.pid === undefined) await once(child, 'spawn')
      watchdog.write(`${child.pid}\n`)
      return new Program(child, () => watchdog.end('\n'))
    } catch (error) {
      watchdog.end('\n\n')
      const { code } = error as NodeJS.ErrnoException
      const fix = code === 'E2BIG' ? 'The variables are too large in total.' : 'Check its name and its permissions.'
      throw new ExplainedError(`cannot start ${file} (${code}). ${fix}`, code === 'ENOENT' ? 127 : 126)
    }
  }

  /** Also the id of its process group and of its session. */
  get pid (): number {
    return this.#child.pid!
  }

  signal (signal: NodeJS.Signals): void {
    if (groupSignals.includes(signal)) signalGroup(this.#child.pid!, signal)
    else this.#child.kill(signal)
  }

  /** Sends SIGTERM, and SIGKILL after the timeout. */
  async stop (timeoutSeconds: number): Promise<Exit> {
    this.#isStopping = true
    await endGroup(this.#child.pid!, 'SIGTERM', timeoutSeconds * 1000)
    return await this.ended
  }
}

/** Ends this process in the same way as a program. */
export function exitLike ({ code, signal }: Exit): never {
  return signal === null ? process.exit(code!) : exitWith(signal)
}

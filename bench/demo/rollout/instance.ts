import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { endChild } from '../../children.ts'

/** `RestartSec` in deploy/delivery/app.service. */
const restartMs = 5000

/** One `changewell run` with the service. Starts it again after a crash, like systemd. */
export class Instance {
  /** Undefined while the service is known to be down. */
  port: number | undefined
  /** The value of each start of the service. */
  readonly values: string[] = []
  /** The time of each crash, in milliseconds since 1970. */
  readonly crashes: number[] = []
  /** The end of standard error. */
  log = ''
  readonly #spawn: () => ChildProcess
  #child: ChildProcess
  #restart: NodeJS.Timeout | undefined

  constructor (spawn: () => ChildProcess) {
    this.#spawn = spawn
    this.#child = this.#start()
  }

  runsWith (value: string): boolean {
    return this.port !== undefined && this.values.at(-1) === value
  }

  /** Forgets all crashes, and all starts but the last one. */
  clearHistory (): void {
    this.values.splice(0, this.values.length - 1)
    this.crashes.length = 0
  }

  async stop (): Promise<void> {
    clearTimeout(this.#restart)
    await endChild(this.#child)
  }

  #start (): ChildProcess {
    const child = this.#spawn()
    createInterface({ input: child.stdout! }).on('line', (line) => {
      const [word, port, value] = line.split(' ')
      if (word !== 'listening') return
      this.port = Number(port)
      this.values.push(value!)
    })
    createInterface({ input: child.stderr! }).on('line', (line) => {
      if (line.startsWith('RangeError')) this.crashes.push(Date.now())
      this.log = `${this.log}${line}\n`.slice(-2000)
    })
    return child.once('exit', () => {
      this.port = undefined
      if (!child.killed) this.#restart = setTimeout(() => { this.#child = this.#start() }, restartMs)
    })
  }
}

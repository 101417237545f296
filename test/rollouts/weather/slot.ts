import { spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { buildSync } from 'esbuild'
import { buildOnce, bundleOptions, filesIn } from '../../support/build.ts'
import { project } from '../../support/project.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { Behaviour, Line, Settings } from './instance.ts'

export interface SlotOptions extends Behaviour {
  /** Each process of the slot has the same instance name, as in a StatefulSet. */
  hasStableName?: boolean
  /** The pause before each restart. With Infinity, only `start` starts a process. */
  restartMs?: number
}

export interface Run {
  instance: string
  lines: Line[]
  child: ChildProcess
  hasEnded: boolean
}

const source = 'test/rollouts/weather/instance.ts'

/** Saves threads. Options of V8 would save memory, but make each start slower. */
const nodeOptions = ['--v8-pool-size=1']

let bundle: string | undefined

function program (): string {
  bundle ??= join(buildOnce([source, ...filesIn('clients/node/src')], (directory) => {
    buildSync({ ...bundleOptions, absWorkingDir: project, entryPoints: [source], minify: true, outfile: join(directory, 'instance.mjs') })
  }), 'instance.mjs')
  return bundle
}

/** One place of a service. Supervises one process after the other, and keeps what they print. */
export class Slot {
  readonly name: string
  readonly runs: Run[] = []
  isRemoved = false
  restartMs: number
  readonly #settings: Settings & SlotOptions
  readonly #onEvent: (run: Run, event: string) => void
  #timer: NodeJS.Timeout | undefined

  /** @param onEvent gets each line of a process, and its end */
  constructor (settings: Settings & SlotOptions, onEvent: (run: Run, event: string) => void) {
    this.name = settings.instance
    this.restartMs = settings.restartMs ?? 500
    this.#settings = settings
    this.#onEvent = onEvent
  }

  get current (): Run | undefined {
    const last = this.runs.at(-1)
    return last?.hasEnded === false ? last : undefined
  }

  /** The value that the running process uses, or `hangs`. */
  get value (): Line | undefined {
    return this.current?.lines.findLast((line) => line !== 'rejects')
  }

  get lines (): Line[] {
    return this.runs.flatMap(({ lines }) => lines)
  }

  /** Resolves when the new process has printed a value. */
  async start (): Promise<void> {
    const { lines } = this.#spawn()
    await waitFor(() => lines.length > 0 || this.isRemoved, `the start of ${this.name}`, 60)
  }

  /** Ends the running process. The slot restarts it as usual. */
  async kill (signal: NodeJS.Signals): Promise<void> {
    const { child } = this.current ?? {}
    if (child !== undefined) await new Promise((resolve) => child.once('close', resolve).kill(signal))
  }

  async remove (signal: NodeJS.Signals): Promise<void> {
    this.isRemoved = true
    clearTimeout(this.#timer)
    await this.kill(signal)
  }

  #spawn (): Run {
    const instance = this.#settings.hasStableName === true ? this.name : `${this.name}-${this.runs.length + 1}`
    const args = [...nodeOptions, program(), JSON.stringify({ ...this.#settings, instance })]
    const child = spawn(process.execPath, args, { env: { UV_THREADPOOL_SIZE: '1' } })
    const run: Run = { instance, lines: [], child, hasEnded: false }
    this.runs.push(run)
    createInterface(child.stdout).on('line', (line) => {
      run.lines.push(line as Line)
      this.#onEvent(run, line)
    })
    createInterface(child.stderr).on('line', (line) => this.#onEvent(run, `stderr: ${line.slice(0, 200)}`))
    child.once('close', (code, signal) => {
      run.hasEnded = true
      this.#onEvent(run, `ended with ${code ?? signal}`)
      if (!this.isRemoved && this.restartMs < Infinity) this.#timer = setTimeout(() => this.#spawn(), this.restartMs)
    })
    return run
  }
}

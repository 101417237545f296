import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { LineSplitter } from '../../lib/line-splitter.ts'
import { escapeLineSeparators } from '../../model/json/raw-json.ts'
import { project } from '../../test/support/project.ts'
import type { Language, Network } from './languages.ts'
import { Replica, type OpenOptions } from './replica.ts'

/** An error that the client library has reported. */
export class ClientError extends Error {
  readonly code: string
  readonly violations: unknown

  constructor ({ code, message, violations }: { code: string, message: string, violations?: unknown }) {
    super(`${code}: ${message}`)
    this.code = code
    this.violations = violations
  }
}

const callTimeoutMs = 150_000
const errorLinesMax = 30

/** A process that uses the client library of one language. README.md describes the protocol. */
export class Adapter {
  readonly process: ChildProcess
  readonly ended: Promise<unknown>
  readonly #pending = new Map<number, { resolve: (result: any) => void, reject: (error: Error) => void }>()
  readonly #log: string[] = []
  #hasEnded = false
  #calls = 0
  #replicas = 0

  private constructor (child: ChildProcess) {
    this.process = child
    this.ended = once(child, 'close')
    // `readline` would also split at U+2028 in a value.
    const splitter = new LineSplitter(Infinity)
    child.stdout!.on('data', (chunk) => { for (const line of splitter.split(chunk)) this.#receive(String(line)) })
    createInterface({ input: child.stderr! }).on('line', (line) => { this.#log.push(line) })
    // A write can fail after the process has ended. The `close` event then rejects the call.
    child.stdin!.on('error', () => {})
    void this.ended.then(() => {
      this.#hasEnded = true
      for (const { reject } of this.#pending.values()) reject(this.#error('the adapter has exited'))
    })
  }

  /** Starts an adapter and kills it at the end of the test. */
  static start (t: Test, { command }: Language, network: Network = {}): Adapter {
    const [program, ...args] = command(network) as [string, ...string[]]
    // A JVM announces this variable on standard error.
    const { JAVA_TOOL_OPTIONS, ...env } = process.env
    const adapter = new Adapter(spawn(program, args, { cwd: project, env, stdio: 'pipe' }))
    t.teardown(() => adapter.kill())
    return adapter
  }

  /** All of standard error. Cases share an adapter, so a limit would let one case push out the lines of another. */
  get log (): string {
    return this.#log.join('\n')
  }

  async kill (): Promise<void> {
    this.process.kill('SIGKILL')
    await this.ended
  }

  /** Returns a replica that is not open yet, and closes it at the end of the test. */
  replica (t: Test): Replica {
    const replica = new Replica(this, `r${++this.#replicas}`)
    t.teardown(() => replica.close().catch(() => {}))
    return replica
  }

  /** Opens a replica and closes it at the end of the test. */
  async open (t: Test, options: OpenOptions): Promise<Replica> {
    const replica = this.replica(t)
    await replica.open(options)
    return replica
  }

  async call (name: string, parameters: object = {}): Promise<any> {
    if (this.#hasEnded) throw this.#error('the adapter has exited')
    const id = ++this.#calls
    const result = new Promise((resolve, reject) => { this.#pending.set(id, { resolve, reject }) })
    this.process.stdin!.write(escapeLineSeparators(Buffer.from(`${JSON.stringify({ id, call: name, ...parameters })}\n`)))
    const timer = setTimeout(() => {
      this.#pending.get(id)?.reject(this.#error(`the adapter has not answered ${name}`))
    }, callTimeoutMs)
    try {
      return await result
    } finally {
      clearTimeout(timer)
      this.#pending.delete(id)
    }
  }

  #error (message: string): Error {
    return new Error([message, ...this.#log.slice(-errorLinesMax)].join('\n'))
  }

  #receive (line: string): void {
    const { id, result, error } = JSON.parse(line)
    const call = this.#pending.get(id)
    if (error === undefined) call?.resolve(result)
    else call?.reject(new ClientError(error))
  }
}

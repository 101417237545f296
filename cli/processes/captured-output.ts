import type { ChildProcess } from 'node:child_process'
import { closeSync } from 'node:fs'
import { Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { openPipe } from './open-pipe.ts'
import { OutputTail } from './output-tail.ts'

/** Time for the last output. A process that has left its session can keep the pipe open. */
const lastOutputMs = 1000

/** Reads the standard error of one child process, and keeps its end. */
export class CapturedOutput {
  readonly tail = new OutputTail()
  readonly #pipe = openPipe()
  readonly #copy: Writable | undefined
  #source: Socket | undefined
  #read = Promise.resolve(true)
  #isWriting = false

  /** @param copy gets all bytes. If it is slow, the child process waits. */
  constructor (copy?: Writable) {
    this.#copy = copy
  }

  /** The standard error for `spawn`. */
  get target (): number | 'pipe' {
    return this.#pipe?.writer ?? 'pipe'
  }

  /** Call this once after `spawn`, also if it has failed. */
  attach (child: ChildProcess | undefined): void {
    const pipe = this.#pipe
    if (pipe !== undefined) closeSync(pipe.writer)
    this.#source = pipe === undefined ? child?.stderr as Socket : new Socket({ fd: pipe.reader, writable: false })
    if (this.#source !== undefined) this.#read = this.#readAll(this.#source).then(() => true, () => true)
  }

  /** Waits for the rest of the output, after the end of the child process. */
  async finish (): Promise<void> {
    let isRead: boolean
    do isRead = await Promise.race([this.#read, sleep(lastOutputMs, false, { ref: false })])
    while (!isRead && this.#isWriting)
    this.#source?.unref()
  }

  async #readAll (source: Readable): Promise<void> {
    for await (const chunk of source) {
      this.tail.add(chunk)
      if (this.#copy === undefined) continue
      this.#isWriting = true
      await new Promise((resolve) => this.#copy!.write(chunk, resolve))
      this.#isWriting = false
    }
  }
}

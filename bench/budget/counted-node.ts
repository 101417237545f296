import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

export const counters = ['bytes', 'promises', 'syscalls', 'calls'] as const

export type Counts = Record<typeof counters[number], number>

/** `retained` is the number of bytes that stay in memory. */
export type Costs = Counts & { retained: number }

/** The arguments of Node.js for each node. */
export const probeArgs = [`--import=${new URL('probe.js', import.meta.url).href}`]

/** The arguments for the node whose work is counted. */
export const countingArgs = [
  ...probeArgs,
  // The compilers start at varying times, and their code allocates less.
  '--no-opt', '--no-maglev', '--no-sparkplug', '--no-flush-bytecode', '--no-lazy-feedback-allocation',
  // The probe decides when garbage is collected.
  '--expose-gc', '--min-semi-space-size=64', '--max-semi-space-size=64', '--single-threaded-gc',
  '--no-incremental-marking', '--no-allocation-site-pretenuring',
]

/** A running node that was started with the probe. */
export class CountedNode {
  readonly pid: number
  /** Resolves with the cause when the node has ended. */
  readonly ended: Promise<string>
  readonly #probe: Socket

  constructor (pid: number, dataDir: string) {
    this.pid = pid
    this.#probe = connect(`${dataDir}.probe`)
    this.ended = once(this.#probe, 'close').then(() => 'a node has ended', (error: Error) => error.message)
  }

  /** Runs a command of `probe.js`, and waits for the work that it causes. */
  async command (name: 'stopTimers' | 'flush' | 'start' | 'stop' | 'useUpPool' | 'reachableBytes'): Promise<unknown> {
    this.#probe.write(name)
    const [line] = await once(this.#probe, 'data') as [Buffer]
    await this.idle()
    return JSON.parse(line.toString())
  }

  /** Returns null if a garbage collection has spoilt the count. */
  async count (work: () => Promise<void>): Promise<Counts | null> {
    await this.command('start')
    const before = this.#syscalls()
    await work()
    const syscalls = this.#syscalls() - before
    const counts = await this.command('stop') as Omit<Counts, 'syscalls'> | null
    return counts && { ...counts, syscalls }
  }

  /** Waits until all threads sleep. It looks twice, because a thread can wake another one during a look. */
  async idle (): Promise<void> {
    while (this.#isBusy() || this.#isBusy()) await sleep(1)
  }

  /** See proc(5): a thread in state R can run, and one in state D waits for the disk. */
  #isBusy (): boolean {
    const threads = `/proc/${this.pid}/task`
    return readdirSync(threads).some((id) => {
      try {
        return /\) [RD] /.test(readFileSync(`${threads}/${id}/stat`, 'latin1'))
      } catch {
        // The thread has just ended.
        return true
      }
    })
  }

  /** Returns the number of reads and writes of all threads: for sockets, for files, and to wake the event loop. */
  #syscalls (): number {
    const [, reads, writes] = /syscr: (\d+)\nsyscw: (\d+)/.exec(readFileSync(`/proc/${this.pid}/io`, 'latin1'))!
    return Number(reads) + Number(writes)
  }
}

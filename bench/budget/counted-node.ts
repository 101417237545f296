import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

export const counters = ['bytes', 'promises', 'syscalls', 'blocks'] as const

export type Counts = Record<typeof counters[number], number>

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
  readonly #probe: Socket

  constructor (pid: number, dataDir: string) {
    this.pid = pid
    this.#probe = connect(`${dataDir}.probe`)
  }

  /** Runs a command of `probe.js`, and waits for the work that it causes. */
  async command (name: 'pause' | 'flush' | 'resume' | 'start' | 'stop'): Promise<unknown> {
    this.#probe.write(name)
    const [line] = await once(this.#probe, 'data') as [Buffer]
    await this.idle()
    return JSON.parse(line.toString())
  }

  async count (work: () => Promise<void>): Promise<Counts> {
    await this.command('start')
    const before = this.#syscalls()
    await work()
    const syscalls = this.#syscalls() - before
    return { ...await this.command('stop') as Omit<Counts, 'syscalls'>, syscalls }
  }

  /** Waits until all threads sleep. It looks twice, because a thread can wake another one during a look. */
  async idle (): Promise<void> {
    while (this.#isBusy() || this.#isBusy()) await sleep(1)
  }

  /** The probe then kills the node. */
  close (): void {
    this.#probe.destroy()
  }

  /** See proc(5): a thread in state R can run, and one in state D waits for the disk. */
  #isBusy (): boolean {
    const threads = `/proc/${this.pid}/task`
    return readdirSync(threads).some((id) => /\) [RD] /.test(readFileSync(`${threads}/${id}/stat`, 'latin1')))
  }

  /** Returns the number of reads and writes of all threads: for sockets, for files, and to wake the event loop. */
  #syscalls (): number {
    const [, reads, writes] = /syscr: (\d+)\nsyscw: (\d+)/.exec(readFileSync(`/proc/${this.pid}/io`, 'latin1'))!
    return Number(reads) + Number(writes)
  }
}

import type { ChildProcess } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { foregroundOf, type Member } from './foreground.ts'
import { sendSignal } from './process-group.ts'
import { readProc } from './read-proc.ts'

interface Status extends Member {
  session: number
  isZombie: boolean
  hasTerminal: boolean
}

/** Identifies the processes of a program that has no session of its own. */
export interface JointSession {
  session: number
  /** A unique text in the environment of the program. */
  marker: string
}

const pollMs = 25

/** A process whose parent does not end gets its signal this long before SIGKILL. */
const lastCallMs = 1000

/** Killed processes need a moment to release their ports and files. */
const killMs = 1000

/** A child process and all processes that it has started, except those that have left its session. */
export class ProcessTree {
  readonly #main: ChildProcess
  readonly #shared: JointSession | undefined
  readonly #signalled = new Set<number>()
  readonly #known = new Set<number>()

  /** @param shared omit it for a process that leads its own session */
  constructor (main: ChildProcess, shared?: JointSession) {
    this.#main = main
    this.#shared = shared
  }

  get isMainRunning (): boolean {
    return this.#main.exitCode === null && this.#main.signalCode === null
  }

  /** Asks the main process to stop. If it is a shell, the command in its foreground gets the signal too. */
  interrupt (signal: NodeJS.Signals): void {
    const foreground = foregroundOf(this.#main.pid!, this.#list())
    for (const pid of [this.#main.pid!, ...foreground]) sendSignal(pid, signal)
    // Many programs take a second SIGTERM as the order to drop their work.
    if (signal === 'SIGTERM') for (const pid of foreground) this.#signalled.add(pid)
  }

  /**
   * Ends all processes, with SIGKILL after the grace period. A process gets SIGTERM when its parent has ended, so that
   * the parent can let it finish its work. Another signal reaches all processes at once, as from a terminal.
   */
  async end (graceMs: number, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const deadline = performance.now() + graceMs
    const lastCall = signal === 'SIGTERM' ? deadline - Math.min(lastCallMs, graceMs / 2) : 0
    // Some processes are recognizable only while their parent runs.
    const first = this.#list()
    if (this.isMainRunning && performance.now() < lastCall) this.#signalOnce(this.#main.pid!, signal, first)
    while (this.isMainRunning && performance.now() < lastCall) await sleep(pollMs)

    await this.#repeatUntil(deadline, (members) => {
      const pids = new Set(members.map(({ pid }) => pid))
      const due = performance.now() < lastCall ? members.filter(({ parent }) => !pids.has(parent)) : members
      for (const { pid } of due) this.#signalOnce(pid, signal, members)
    })
    // Unlike the list, a signal to the group cannot miss a process that is just starting.
    if (this.#shared === undefined) sendSignal(-this.#main.pid!, 'SIGKILL')
    await this.#repeatUntil(performance.now() + killMs, (members) => {
      for (const { pid } of members) sendSignal(pid, 'SIGKILL')
    })
  }

  /** Repeats an action until the deadline, or until no process is left. */
  async #repeatUntil (deadline: number, action: (members: Member[]) => void): Promise<void> {
    while (performance.now() < deadline) {
      const members = this.#list()
      if (members.length === 0) return
      action(members)
      await sleep(Math.min(pollMs, Math.max(0, deadline - performance.now())))
    }
  }

  #signalOnce (pid: number, signal: NodeJS.Signals, members: Member[]): void {
    // The commands that a trap starts later must finish.
    if (this.#signalled.has(pid)) return
    for (const each of [pid, ...foregroundOf(pid, members)]) {
      if (!this.#signalled.has(each)) sendSignal(each, signal)
      this.#signalled.add(each)
    }
  }

  /** Omits zombies. If this is the first process of a container, they stay forever: Node.js cannot reap orphans. */
  #list (): Member[] {
    const mainPid = this.#main.pid!
    // Without a list of processes, the process group stands for all of them.
    if (ownStatus() === undefined) return sendSignal(-mainPid, 0) ? [{ pid: -mainPid, parent: 0 }] : []
    const inSession = readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => statusOf(name) ?? [])
      .filter(({ session, isZombie }) => session === (this.#shared?.session ?? mainPid) && !isZombie)
    if (this.#shared === undefined) return inSession

    const { marker } = this.#shared
    const known = this.#known.add(mainPid)
    for (const { pid } of inSession) if (readProc(`${pid}/environ`).includes(marker)) known.add(pid)
    // The loop also visits the processes that it adds.
    for (const ancestor of known) for (const { pid, parent } of inSession) if (parent === ancestor) known.add(pid)
    return inSession.filter(({ pid }) => known.has(pid))
  }
}

/** Returns the session of this process if it is used from a terminal. Only Linux gives the answer. */
export function terminalSession (): number | undefined {
  const status = ownStatus()
  return status?.hasTerminal === true && [0, 1, 2].some((descriptor) => isatty(descriptor)) ? status.session : undefined
}

/** Returns undefined if /proc is missing, or belongs to another namespace. */
function ownStatus (): Status | undefined {
  const status = statusOf('self')
  return status?.pid === process.pid ? status : undefined
}

/** See proc_pid_stat(5). The name of the program is in parentheses, and can contain any character. */
function statusOf (name: string): Status | undefined {
  const text = readProc(`${name}/stat`)
  if (text === '') return undefined
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const [state, parent, , session, terminal] = fields
  const threads = Number(fields[17])
  return {
    pid: parseInt(text),
    parent: Number(parent),
    session: Number(session),
    // The state is that of the first thread.
    isZombie: state === 'Z' && threads <= 1,
    hasTerminal: terminal !== '0',
  }
}

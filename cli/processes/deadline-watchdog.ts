import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import type { Writable } from 'node:stream'
import { environmentWith } from '../../app/config.ts'

/**
 * Each line of the input has the id of a session and a deadline on the monotonic clock, which all processes share. At
 * the deadline or at the end of the input, the script kills the session, and exits when it is empty. Programs such as
 * `timeout` start their own process group, so the group is not enough. Only Linux lists the processes of a session.
 *
 * The parent can be stopped after it has started the program, and before it has sent the id. The script then finds the
 * session among the other children of the parent, by the variable in its argument.
 */
const script = `
const { readdirSync, readFileSync } = require('node:fs')
const attempt = (action) => { try { return action() } catch {} }
let session, timer
const pids = () => (attempt(() => readdirSync('/proc')) ?? []).filter((name) => /^\\d+$/.test(name))
const statOf = (pid) => attempt(() => readFileSync('/proc/' + pid + '/stat', 'latin1').replace(/.*\\) /s, '').split(' ')) ?? []
function isMember (pid) {
  const [state, , , id] = statOf(pid)
  return state !== 'Z' && id === session
}
function isProgram (pid) {
  const [state, parent] = statOf(pid)
  return parent === String(process.ppid) && pid !== String(process.pid) && state !== 'Z' &&
    attempt(() => readFileSync('/proc/' + pid + '/environ', 'latin1').split('\\0').includes(process.argv[1]))
}
function end (exitCode) {
  session ||= pids().find(isProgram)
  if (!session) process.exit(exitCode)
  attempt(() => process.kill(-session, 'SIGKILL'))
  const members = pids().filter(isMember)
  if (members.length === 0) process.exit(exitCode)
  for (const pid of members) attempt(() => process.kill(pid, 'SIGKILL'))
  setTimeout(end, 10, exitCode)
}
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => {})
require('node:readline').createInterface(process.stdin).on('close', () => end(0)).on('line', (line) => {
  const [id, deadlineMs] = line.split(' ')
  session = id
  clearTimeout(timer)
  timer = setTimeout(end, Math.max(0, deadlineMs - Number(process.hrtime.bigint()) / 1e6), 3)
})`

/** The exit code of the script after a deadline. */
const firedCode = 3

/** A process that kills a program at a deadline, even if this process is stopped or killed. */
export class DeadlineWatchdog {
  readonly #child: ChildProcessByStdio<Writable, null, null>
  readonly #exit: Promise<unknown[]>

  /** @param variable a name and a value that only the program has in its environment */
  constructor (variable: [string, string]) {
    this.#child = spawn(process.execPath, ['-e', script, variable.join('=')], {
      env: environmentWith([['NODE_OPTIONS', '']]), detached: true, stdio: ['pipe', 'ignore', 'ignore'],
    })
    this.#exit = once(this.#child, 'exit')
    this.#child.stdin.on('error', () => {})
  }

  /**
   * Sets or moves the deadline.
   *
   * @param session the process id of a program that leads its own session, or undefined before its start
   * @param remainingMs called after the clock is read, so that a pause of this process cannot delay the deadline
   */
  set (session: number | undefined, remainingMs: () => number): void {
    this.#child.stdin.write(`${session ?? ''} ${Number(process.hrtime.bigint()) / 1e6 + remainingMs()}\n`)
  }

  /** Kills the remaining processes of the program, and waits for their end. Returns true if the deadline had passed. */
  async finish (): Promise<boolean> {
    this.#child.stdin.end()
    const [code] = await this.#exit
    return code === firedCode
  }
}

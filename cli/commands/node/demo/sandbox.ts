import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { withoutSettings } from '../../../../app/config.ts'
import { explainPathFailure } from '../../../failures/path-failure.ts'
import { sendSignal, startWatchdog } from '../../../processes/process-group.ts'
import { removeDirectory } from '../../../transfer/temp-directory.ts'

interface CommandOptions {
  settings?: Record<string, string>
  /** Gets each line of standard output. */
  onLine: (line: string) => void
}

/** Deletes the folder if its input ends without a line. The watchdogs end the commands in the meantime. */
const cleanerScript = 'read line || { sleep 1; rm -rf "$0"; }'

const logCharactersMax = 2000

/**
 * A temporary folder in which commands of Changewell run without the settings and profiles of the user. Neither the
 * folder nor the commands outlive this process, even if it is killed.
 */
export class Sandbox {
  /** Rejects when a command has ended. */
  readonly failed: Promise<never>
  readonly #folder = createFolder()
  readonly #cleaner = spawn('/bin/sh', ['-c', cleanerScript, this.#folder], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  /** Each promise resolves when the command has ended, and also the program that shares its output. */
  readonly #running = new Map<ChildProcess, Promise<void>>()
  #fail!: (error: Error) => void
  #isRemoved = false

  constructor () {
    this.failed = new Promise((_resolve, reject) => { this.#fail = reject })
    this.failed.catch(() => {})
    this.#cleaner.stdin.on('error', () => {})
  }

  write (file: string, text: string): void {
    writeFileSync(join(this.#folder, file), text)
  }

  /** Starts a command that must keep running. */
  start (name: string, args: string[], { settings, onLine }: CommandOptions): void {
    if (this.#isRemoved) return
    const watchdog = startWatchdog()
    const folders = { HOME: this.#folder, XDG_CONFIG_HOME: this.#folder, TMPDIR: this.#folder }
    // The options of Node.js are not passed on, because --env-file would bring the settings back.
    const child = spawn(process.execPath, [process.argv[1]!, ...args], {
      cwd: this.#folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...withoutSettings(), ...folders, ...settings },
    })
    watchdog.write(`${child.pid ?? ''}\n`)
    let log = ''
    const keep = (line: string): void => { log = `${log}\n${line}`.slice(-logCharactersMax) }
    createInterface({ input: child.stdout }).on('line', keep).on('line', onLine)
    createInterface({ input: child.stderr }).on('line', keep)
    this.#running.set(child, once(child, 'close').catch(({ message }: Error) => keep(message)).then(() => {
      watchdog.end('\n')
      this.#running.delete(child)
      this.#fail(new ExplainedError(`${name} has ended, so the demo stops. Run it again to start over. The last output was:${log}`))
    }))
  }

  async remove (): Promise<void> {
    this.#isRemoved = true
    // The data is worthless, so nothing needs an orderly shutdown. `run` takes its program with it.
    for (const { pid } of this.#running.keys()) if (pid !== undefined) sendSignal(-pid, 'SIGKILL')
    await Promise.all(this.#running.values())
    removeDirectory(this.#folder)
    this.#cleaner.stdin.end('\n')
  }
}

function createFolder (): string {
  try {
    return mkdtempSync(resolve(tmpdir(), 'changewell-demo-'))
  } catch (error) {
    throw explainPathFailure(error, tmpdir())
  }
}

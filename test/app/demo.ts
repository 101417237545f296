import { readdirSync } from 'node:fs'
import type { Test } from 'tap'
import { readProc } from '../../cli/processes/read-proc.ts'
import { program } from '../support/build.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { start, type RunningCommand } from './command.ts'

export interface Demo extends RunningCommand {
  /** The working directory, the home directory and the directory for temporary files. */
  folder: string
  /** Returns the command lines of all processes of the demo, by their id. */
  processes (): Map<number, string>
  checkNothingIsLeft (): Promise<void>
}

/** @param command an installed command, or all words that start the demo */
export function startDemo (t: Test, settings: Record<string, string> = {}, command?: string | string[]): Demo {
  const folder = tempDir(t)
  const words = Array.isArray(command) ? command : [process.execPath, command ?? program(), 'demo']
  const variables = { HOME: folder, TMPDIR: folder, ...settings }
  const running = start(t, words.slice(1), variables, { program: [words[0]!], cwd: folder })
  function processes (): Map<number, string> {
    const ids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
    const own = ids.filter((id) => readProc(`${id}/environ`).includes(`TMPDIR=${folder}`))
    return new Map(own.map((id) => [Number(id), readProc(`${id}/cmdline`).replaceAll('\0', ' ')]))
  }
  async function checkNothingIsLeft (): Promise<void> {
    await running.ended
    await waitFor(() => processes().size === 0, 'the end of all processes')
    t.strictSame(readdirSync(folder), [], 'leaves no file')
  }
  return { ...running, folder, processes, checkNothingIsLeft }
}

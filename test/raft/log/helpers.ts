import { spawn } from 'node:child_process'
import type { ChildProcessByStdio } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import type { HardState, LogEntry, LogEvent } from '../../../plugins/raft/log/index.ts'
import { WriteAheadLog } from '../../../plugins/raft/log/index.ts'

interface Sizes {
  segmentBytes?: number
  cacheBytes?: number
}

export interface Opened {
  log: WriteAheadLog
  events: LogEvent[]
  count: (type: LogEvent['type']) => number
}

/** Opens a log and records its events. Closes the log when the test ends. */
export async function openLog (t: Test, directory: string, options: Sizes = {}): Promise<Opened> {
  const events: LogEvent[] = []
  const log = await WriteAheadLog.open({
    directory, segmentBytes: 4096, ...options, onEvent: (event) => { events.push(event) },
  })
  t.teardown(() => log.close())
  return { log, events, count: (type) => events.filter((event) => event.type === type).length }
}

/** Creates an entry with data derived from its index and term. */
export function entry (index: number, term = 1, dataBytes = 40): LogEntry {
  const text = `${index}/${term} `.repeat(dataBytes)
  return { index, term, type: index % 2, data: Buffer.from(text.slice(0, dataBytes)) }
}

/** Creates entries with the indexes from `from` to `to`, including `to`. */
export function entryRange (from: number, to: number, term = 1, dataBytes = 40): LogEntry[] {
  return Array.from({ length: to - from + 1 }, (_, i) => entry(from + i, term, dataBytes))
}

/** Reads all entries with several calls. */
export async function readAll (log: WriteAheadLog, bytesMax = 1000): Promise<LogEntry[]> {
  const all: LogEntry[] = []
  for (let next = log.firstIndex; next <= log.lastIndex; next = log.firstIndex + all.length) {
    all.push(...await log.entries(next, log.lastIndex + 1, bytesMax))
  }
  return all
}

export interface State {
  compacted: { index: number, term: number }
  hardState: HardState
  entries: string[]
}

export async function readState (log: WriteAheadLog): Promise<State> {
  const { compacted, hardState } = log
  return { compacted, hardState, entries: (await readAll(log)).map(toText) }
}

export function toText ({ index, term, type, data }: LogEntry): string {
  return `${index} ${term} ${type} ${data.toString('latin1')}`
}

export function segmentFiles (directory: string): string[] {
  return readdirSync(directory).filter((name) => name.endsWith('.log')).sort().map((name) => join(directory, name))
}

export interface Child {
  process: ChildProcessByStdio<Writable, Readable, null>
  /** Returns the next line of output. Rejects when the process ends or after one minute. */
  line (): Promise<string>
  ended: Promise<number | null>
}

/** Runs a script of this directory as a child process. The shell command must contain `"$@"`. */
export function startChild (t: Test, script: string, args: string[], shell = 'exec "$@"'): Child {
  const path = fileURLToPath(new URL(script, import.meta.url))
  const command = [process.execPath, '--import=tsx', path, ...args]
  const child = spawn('/bin/sh', ['-c', shell, 'sh', ...command], { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = new Promise<number | null>((resolve) => { child.once('close', resolve) })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const timer = setTimeout(() => { child.kill('SIGKILL') }, 60_000)
  t.teardown(async () => {
    clearTimeout(timer)
    child.kill('SIGKILL')
    await ended
  })
  return {
    process: child,
    ended,
    async line () {
      const { value, done } = await lines.next()
      if (done === true) throw new Error(`${script} ended`)
      return value
    },
  }
}

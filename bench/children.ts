import { spawn, spawnSync, type ChildProcess, type SerializationType, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'

/**
 * Returns the directory of the build to run. Builds the project to `dist` if no directory is given.
 *
 * @throws Error when the build fails
 */
export function buildProject (dist: string | undefined): string {
  if (dist !== undefined) return dist
  const { status } = spawnSync('npm', ['run', '--silent', 'build'], { stdio: 'inherit', shell: process.platform === 'win32' })
  if (status !== 0) throw new Error('the build failed')
  return 'dist'
}

/** A child process must exit within this time after SIGTERM, as in the chart and the systemd unit. */
const graceMs = 60_000

/** A server must report its address within this time. */
const startMs = 120_000

const running = new Set<ChildProcess>()
let isInterrupted = false

export interface ChildOptions {
  /** The complete environment. The child inherits no other variables, because they could affect the results. */
  env?: Record<string, string>
  cwd?: string
  stdio?: StdioOptions
  serialization?: SerializationType
}

/** Starts a program. `endChildren` stops the program if it is still running. */
export function startChild (command: string, args: string[], options: ChildOptions = {}): ChildProcess {
  if (isInterrupted) throw new Error('interrupted')
  const child = spawn(command, args, { env: {}, stdio: ['ignore', 'pipe', 'pipe'], ...options })
  running.add(child)
  child.once('exit', () => running.delete(child))
  child.once('error', () => running.delete(child))
  return child
}

/**
 * Runs a program until it exits, and returns its output.
 *
 * @throws Error with the output if the program fails
 */
export async function runProgram ([program, ...args]: [string, ...string[]]): Promise<string> {
  const child = startChild(program, args)
  let output = ''
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk: Buffer) => { output += chunk.toString() })
  const [code, signal] = await once(child, 'close') as [number | null, string | null]
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} exited with ${signal ?? code}:\n${output}`)
  return output
}

/** Starts a TypeScript file of the project as a Node.js process with an IPC channel. */
export function startNode (args: string[]): ChildProcess {
  return startChild(process.execPath, ['--import=tsx', ...args], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'], serialization: 'advanced',
  })
}

/** Stops the child with a signal, or with SIGKILL after a timeout. */
export async function endChild (child: ChildProcess, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return
  const exited = once(child, 'exit')
  const force = setTimeout(() => child.kill('SIGKILL'), graceMs)
  child.kill(signal)
  await exited
  clearTimeout(force)
}

/** Stops all children that are still running. */
export async function endChildren (): Promise<void> {
  await Promise.all([...running].map((child) => endChild(child)))
}

/**
 * Runs `work`, which starts child processes, and stops these processes at the end. SIGINT, SIGTERM and SIGHUP also stop
 * the child processes. `work` then fails, and its normal error handling cleans up.
 */
export async function runWithChildren (work: () => Promise<number>): Promise<void> {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    // npm and the shell can both forward the same Ctrl-C. With `once`, the second signal would end this process before
    // the cleanup is complete.
    process.on(signal, () => {
      isInterrupted = true
      void endChildren()
    })
  }
  try {
    process.exitCode = await work()
  } catch (error) {
    if (!isInterrupted) throw error
    process.exitCode = 130
  } finally {
    await endChildren()
  }
}

/**
 * Waits for the first line of a child's output that matches the pattern. Continues to read the output afterwards, so
 * the pipe never fills up.
 *
 * @throws Error with the output when the child exits or times out before it prints the line
 */
export async function waitForLine (child: ChildProcess, pattern: RegExp): Promise<RegExpExecArray> {
  const output: string[] = []
  const found = new Promise<RegExpExecArray>((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      if (stream === null) continue
      createInterface({ input: stream as Readable }).on('line', (line) => {
        if (output.length < 100) output.push(line)
        const match = pattern.exec(line)
        if (match !== null) resolve(match)
      })
    }
  })
  const failed = new Promise<never>((_resolve, reject) => {
    const fail = (reason: string): void => {
      reject(new Error(`${child.spawnargs.join(' ')} ${reason}:\n${output.join('\n')}`))
    }
    child.once('error', (error) => fail(`did not start (${error.message})`))
    child.once('exit', (code, signal) => fail(`exited with ${signal ?? code}`))
    setTimeout(() => fail(`did not print ${String(pattern)} in time`), startMs).unref()
  })
  return await Promise.race([found, failed])
}

/** Returns a port that is currently free. */
export async function freePort (): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

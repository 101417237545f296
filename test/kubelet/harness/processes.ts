/* Starts the programs of the harness so that none of them outlives it, even after SIGKILL. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'

const stopping = new AbortController()

/** Kills the programs that run, and makes each later start fail. */
export function stopPrograms (): void {
  stopping.abort()
}

/** Starts a program that the kernel kills when this process ends. */
export function start (command: string[], options: SpawnOptions): ChildProcess {
  const { signal } = stopping
  signal.throwIfAborted()
  return spawn('setpriv', ['--pdeathsig', 'KILL', ...command], { ...options, signal, killSignal: 'SIGKILL' })
}

/** Runs a program and returns its output. Its children and its mounts end with it. */
export async function runIsolated (command: string[], options: SpawnOptions = {}): Promise<string> {
  const unshare = ['unshare', '--mount', '--pid', '--mount-proc', '--kill-child']
  const child = start([...unshare, ...command], { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  const [[code], output, errors] = await Promise.all([once(child, 'close'), text(child.stdout!), text(child.stderr!)])
  if (code !== 0) throw new Error(`This command has failed: ${command.join(' ')}\n${output.slice(-3000)}${errors.slice(-3000)}`)
  return output.trim()
}

/** Locks a file until the result is called or this process ends. Returns nothing if the file stays locked. */
export async function lock (file: string, waitSeconds: number): Promise<(() => void) | undefined> {
  // The program cat prints the line once it has the lock, and ends with its input.
  const child = start(['flock', '--no-fork', '--wait', String(waitSeconds), file, 'cat'], { stdio: ['pipe', 'pipe', 'inherit'] })
  child.stdin!.on('error', () => {}).write('locked\n')
  const isLocked = await Promise.race([once(child.stdout!, 'data').then(() => true), once(child, 'exit').then(() => false)])
  return isLocked ? () => child.stdin!.end() : undefined
}

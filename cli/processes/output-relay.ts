import { spawn } from 'node:child_process'
import { closeSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { openPipe } from './open-pipe.ts'

export interface OutputRelay {
  /** Standard output and standard error for a child process. */
  input: number | Writable
  /** Call this when the child process has started. Resolves when no process has the input open. */
  closeInput: () => Promise<void>
}

/** The first `cat` ends when this process has ended. */
const relayScript = 'cat; exec cat > /dev/null'

/**
 * Starts a process that passes the output of a script to a function. A service that the script starts inherits this
 * output. The relay does not keep this process running, and then discards the output, so the service gets no SIGPIPE.
 */
export function startOutputRelay (onOutput: (text: string) => void): OutputRelay {
  const pipe = openPipe()
  const relay = spawn('/bin/sh', ['-c', relayScript], { cwd: '/', detached: true, stdio: [pipe?.reader ?? 'pipe', 'pipe', 'ignore'] })
  const output = relay.stdout as Socket
  const closed = new Promise<void>((resolve) => output.on('close', () => resolve()))
  output.setEncoding('utf8').on('data', onOutput).unref()
  relay.unref()
  return {
    input: pipe?.writer ?? relay.stdin!,
    closeInput () {
      relay.stdin?.destroy()
      for (const descriptor of Object.values(pipe ?? {})) closeSync(descriptor as number)
      return closed
    },
  }
}

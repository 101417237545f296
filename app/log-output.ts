import { constants, openSync } from 'node:fs'
import { pino, type DestinationStream } from 'pino'

/** Maximum size of the text that waits until standard output accepts it. Further lines are dropped. */
const waitingBytesMax = 1024 * 1024

/** Interval for retrying a failed write. */
const retryMs = 100

/** The descriptor of the terminal, which all nodes of a process share. */
let terminal: number | undefined

/**
 * Opens standard output so that writing never blocks the node. If the reader of a pipe hangs or the disk of a log file
 * is full, the text waits in memory.
 *
 * @param onDropped called with the number of dropped lines after standard output accepts text again
 */
export function openLogOutput (onDropped: (lines: number) => void): DestinationStream {
  let dropped = 0
  let timer: NodeJS.Timeout | undefined
  const output = pino.destination({
    dest: nonBlockingDescriptor(), sync: true, maxLength: waitingBytesMax, retryEAGAIN: () => false,
  })

  function retry (): void {
    timer = undefined
    // `output` keeps the text that it could not write. This empty write makes `output` write the text again. If the new
    // attempt fails, `output` emits another error.
    output.write('')
    if (timer !== undefined || dropped === 0) return
    onDropped(dropped)
    dropped = 0
  }

  output.on('drop', () => { dropped++ })
  // Pino's default handler throws most errors, which would stop the node.
  output.removeAllListeners('error')
  output.on('error', () => { timer ??= setTimeout(retry, retryMs).unref() })
  // This object has no `flushSync`. Pino would call `flushSync` after a fatal error, and wait until the output is read.
  return { write: (text) => { output.write(text) } }
}

/** Returns a descriptor of standard output. Node.js makes pipes and sockets non-blocking, but not terminals. */
function nonBlockingDescriptor (): number {
  if (!process.stdout.isTTY) return process.stdout.fd
  try {
    terminal ??= openSync('/dev/stdout', constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
    return terminal
  } catch {
    return process.stdout.fd
  }
}

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { stderr } from 'node:process'
import type { Program } from './program.ts'

const signals = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGALRM'] as const

const witnessScript = `trap 'exit 1' ${signals.map((signal) => signal.slice(3)).join(' ')}; read line; exit 0`

const ignore = (): void => {}

/**
 * Passes on signals as if the program were in the place of this process. A signal for this process reaches the main
 * process of the program. A signal for the whole process group, such as Ctrl-C, reaches each of its processes once.
 *
 * @param programFor called when a signal arrives. Returns the program that gets it.
 * @returns a function that ends the forwarding
 */
export function forwardSignals (programFor: (signal: NodeJS.Signals) => Program | undefined): () => void {
  let askWitness = startWitness()
  let forwarded = Promise.resolve()
  function forward (signal: NodeJS.Signals): void {
    const program = programFor(signal)
    const isForGroup = askWitness()
    askWitness = startWitness()
    // Signals keep their order.
    forwarded = forwarded.then(async () => await isForGroup ? program?.signalGroup(signal) : program?.signal(signal))
  }
  const forwardResize = (): void => programFor('SIGWINCH')?.signalGroup('SIGWINCH')
  for (const signal of signals) process.on(signal, forward)
  process.on('SIGWINCH', forwardResize)
  // A message for a closed pipe or terminal must not end this process, and the program with it.
  stderr.off('error', ignore).on('error', ignore)
  return () => {
    for (const signal of signals) process.off(signal, forward)
    process.off('SIGWINCH', forwardResize)
    void askWitness()
  }
}

/**
 * Node.js does not report the sender of a signal. So a second process waits in the process group of this one.
 *
 * @returns a function that ends this witness, and resolves to true if it has received a signal too
 */
function startWitness (): () => Promise<boolean> {
  const child = spawn('/bin/sh', ['-c', witnessScript], { stdio: ['pipe', 'ignore', 'ignore'] })
  const wasSignalled = once(child, 'exit').then(([code]) => code !== 0, () => false)
  const input = child.stdin as Socket | undefined
  input?.on('error', () => {}).unref()
  child.unref()
  return () => {
    input?.destroy()
    // A stopped witness would never answer.
    child.kill('SIGCONT')
    return wasSignalled
  }
}

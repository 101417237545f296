import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { without } from '../requirements.ts'
import { waitFor } from '../wait-for.ts'

/** The system calls with which a node waits for its disk. It opens its Raft log with O_DSYNC. */
export const syncCalls = 'fsync,fdatasync,pwrite64'

/** Value for the `skip` option of a test that uses `injectFaults`. */
export function withoutFaults (): string | false {
  const scope = '/proc/sys/kernel/yama/ptrace_scope'
  const mayTrace = process.getuid?.() === 0 || !existsSync(scope) || Number(readFileSync(scope, 'utf8')) === 0
  return without('strace') || (!mayTrace && 'cannot trace a running process; run as root')
}

/**
 * Delays or fails system calls of a process. Unlike LD_PRELOAD, strace also reaches static programs such as etcd.
 *
 * @param faults in the syntax of strace, such as `fsync:error=EIO` and `fsync,fdatasync:delay_enter=300ms`
 * @param files limits the faults to these files
 * @returns a function that ends the faults. They also end with the process.
 */
export async function injectFaults (pid: number, faults: string[], files: string[] = []): Promise<() => Promise<void>> {
  const strace = spawn('strace', [
    `--attach=${pid}`, '--follow-forks', '--output=/dev/null',
    `--trace=${faults.map((fault) => fault.split(':')[0]).join()}`,
    ...faults.map((fault) => `--inject=${fault}`),
    ...files.map((file) => `--trace-path=${file}`),
  ], { stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(strace, 'close')
  let output = ''
  strace.stderr.on('data', (text: Buffer) => { output += text.toString() })
  await waitFor(() => output.includes('attached') || strace.exitCode !== null, 'strace to attach')
  if (!output.includes('attached')) throw new Error(output)
  return async () => {
    strace.kill('SIGKILL')
    await ended
  }
}

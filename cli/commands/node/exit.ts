import { setTimeout as sleep } from 'node:timers/promises'

/** Ends the process at once. `process.exit` waits for running file operations, which never end if the disk hangs. */
export function exitNow (): never {
  process.kill(process.pid, 'SIGKILL')
  // The kernel ignores a SIGKILL that the first process of a container sends to itself.
  process.abort()
}

/** Waits until no file operation or DNS lookup is running. `process.exit` would also wait, but without a time limit. */
export async function threadPoolIdle (): Promise<void> {
  while (process.getActiveResourcesInfo().some((name) => /^(FSReq|GetAddrInfo)/.test(name))) await sleep(10)
}

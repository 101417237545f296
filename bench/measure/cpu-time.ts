import { readdir, readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'

/** Linux reports CPU time in units of 10 ms on all CPU architectures that Node.js supports (proc(5)). */
const ticksPerSecond = 100

/** CPU time of all threads of a process, in seconds. NaN on systems without /proc. */
export function cpuSeconds (pid: number): Promise<number> {
  return secondsIn(`/proc/${pid}/stat`)
}

/** The part of `cpuSeconds` that the process has spent in the kernel. */
export function kernelSeconds (pid: number): Promise<number> {
  return secondsIn(`/proc/${pid}/stat`, [12])
}

/** CPU time of all exited child processes of this process, in seconds. NaN on systems without /proc. */
export function childCpuSeconds (): Promise<number> {
  return secondsIn('/proc/self/stat', [13, 14])
}

/** Memory of a process in RAM. NaN on systems without /proc. */
export async function residentMiB (pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  return Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1]) / 1024
}

/** Activity of a process's threads since their start. */
export interface ThreadTimes {
  /** CPU time of the main thread, which runs JavaScript. */
  mainSeconds: number
  otherSeconds: number
  /** Number of voluntary context switches, which occur when a thread has to wait. */
  waits: number
}

/** All values are NaN on systems without /proc. */
export async function threadTimes (pid: number): Promise<ThreadTimes> {
  const mainSeconds = await secondsIn(`/proc/${pid}/task/${pid}/stat`)
  const otherSeconds = await cpuSeconds(pid) - mainSeconds
  return { mainSeconds, otherSeconds, waits: await waitsOf(pid) }
}

async function waitsOf (pid: number): Promise<number> {
  try {
    const threads = await readdir(`/proc/${pid}/task`)
    const states = await Promise.all(threads.map((thread) => readFile(`/proc/${pid}/task/${thread}/status`, 'utf8')))
    return states.reduce((sum, state) => sum + Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(state)?.[1] ?? NaN), 0)
  } catch {
    return NaN
  }
}

/** @param places indexes of the fields to add, counted after the program name. The default is user and system time. */
async function secondsIn (file: string, places = [11, 12]): Promise<number> {
  try {
    const stat = await readFile(file, 'utf8')
    // The program name is in parentheses and can contain any character.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return places.reduce((ticks, place) => ticks + Number(fields[place]), 0) / ticksPerSecond
  } catch {
    return NaN
  }
}

/** Waits, and returns the load of a process meanwhile. */
export async function percentOfCore (pid: number, seconds: number): Promise<number> {
  const before = await cpuSeconds(pid)
  await sleep(seconds * 1000)
  return (await cpuSeconds(pid) - before) / seconds * 100
}

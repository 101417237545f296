import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { threadTimes, type ThreadTimes } from '../measure/cpu-time.ts'
import { shown } from '../report/numbers.ts'
import { summarise, type CpuProfile, type Share } from './cpu-profile.ts'
import { withSourceFrames } from './source-frames.ts'

const functionsShown = 40

/** A process that runs under V8's profiler, and writes its profile to the directory when it exits. */
export interface Profiled {
  title: string
  pid: number
  folder: string
}

/** A profiled period. */
interface Period {
  from: number
  to: number
  before: ThreadTimes[]
  after: ThreadTimes[]
  responses: number
}

/** Node.js arguments that make a process write a profile to the directory. */
export function profilingArgs (folder: string): string[] {
  return ['--cpu-prof', `--cpu-prof-dir=${folder}`, '--cpu-prof-interval=500']
}

/** Runs the work and measures the threads of the processes. `work` resolves to the number of responses. */
export async function measurePeriod (processes: Profiled[], work: () => Promise<number>): Promise<Period> {
  const before = await Promise.all(processes.map(({ pid }) => threadTimes(pid)))
  const from = monotonicMicros()
  const responses = await work()
  const to = monotonicMicros()
  return { from, to, before, after: await Promise.all(processes.map(({ pid }) => threadTimes(pid))), responses }
}

/** Describes how much time each process used per write, by part and by function. The processes must have exited. */
export async function describe (
  processes: Profiled[], { from, to, before, after, responses }: Period, dist: string
): Promise<string> {
  const texts: string[] = []
  for (const [at, { title, folder }] of processes.entries()) {
    const { idle, parts, functions } = summarise(withSourceFrames(await readProfile(folder), dist), from, to)
    const spent = (of: keyof ThreadTimes): number => (after[at]![of] - before[at]![of]) / responses
    const mainMicros = spent('mainSeconds') * 1e6
    texts.push(`## ${title}\n`,
      `The main thread was idle for ${percent(idle)} of the time. Each write took ${shown(mainMicros)} µs of the main thread ` +
      `and ${shown(spent('otherSeconds') * 1e6)} µs of all other threads (disk, RocksDB, garbage collection), with ` +
      `${shown(spent('waits'))} context switches.\n`,
      table('part', parts, mainMicros), table('function', functions.slice(0, functionsShown), mainMicros))
  }
  return texts.join('\n')
}

/** Returns the time of the clock that V8 uses for its samples. On Linux and macOS, all processes share this clock. */
function monotonicMicros (): number {
  return Number(process.hrtime.bigint() / 1000n)
}

async function readProfile (folder: string): Promise<CpuProfile> {
  const file = (await readdir(folder)).find((name) => name.endsWith('.cpuprofile'))
  if (file === undefined) throw new Error('the node has written no profile')
  return JSON.parse(await readFile(join(folder, file), 'utf8')) as CpuProfile
}

function table (what: string, shares: Share[], mainMicros: number): string {
  const rows = shares.map(({ name, share }) => `| ${name} | ${percent(share)} | ${shown(share * mainMicros)} |`)
  return [`| ${what} | share of the main thread | µs per write |`, '| :-- | --: | --: |', ...rows].join('\n') + '\n'
}

function percent (share: number): string {
  return `${(share * 100).toFixed(1)} %`
}

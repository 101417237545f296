/* The program of the services. Reads `env/MODE` from a replica, and prints a line whenever it gets a value. */
import { writeSync } from 'node:fs'
import { openReplica, type Replica, type Validate } from '../../../clients/node/src/index.ts'

export interface Behaviour {
  /** The reaction to the value `bad`, or to a missing value. By default, the process continues. */
  harm?: 'reject' | 'throw' | 'crash' | 'hang' | 'exit' | 'unready'
  harmAfterMs?: number
  /** Replaces `harmAfterMs` if the first value of a process is harmful. */
  harmAtStartMs?: number
  /** The process ends after this time with any value. */
  life?: { ms: number, end: 'crash' | 'exit' }
  /** The process has a probe, which passes this long after each value. SIGUSR2 switches its database off, or on. */
  warmUpMs?: number
}

export interface Settings extends Behaviour {
  url: string
  tenant: string
  tokenFile: string
  folder: string
  name: string
  instance: string
}

export type Line = 'old' | 'new' | 'bad' | 'missing' | 'rejects' | 'hangs'

const settings: Settings = JSON.parse(process.argv[2]!)
const { url, tenant, tokenFile, folder, name, instance } = settings
const { harm, harmAfterMs = 0, harmAtStartMs = harmAfterMs, life, warmUpMs } = settings

let replica: Replica | undefined
let harmTimer: NodeJS.Timeout | undefined
let readyAt = Infinity
let hasDatabase = true

const actions = {
  crash: () => process.exit(1),
  exit: async () => {
    await replica?.close()
    process.exit()
  },
  unready: () => { readyAt = Infinity },
  hang: () => {
    print('hangs')
    process.kill(process.pid, 'SIGSTOP')
  },
}

/** A crash right after the call cannot lose the line. */
function print (line: Line): void {
  writeSync(1, `${line}\n`)
}

function modeOf (source: Replica | Parameters<Validate>[0]): Line {
  return source.collection('env').get('MODE') as Line | undefined ?? 'missing'
}

function apply (mode: Line, delayMs: number): void {
  print(mode)
  clearTimeout(harmTimer)
  readyAt = performance.now() + (warmUpMs ?? 0)
  if (mode === 'old' || mode === 'new' || harm === undefined || harm === 'reject') return
  if (harm === 'throw') throw new Error('unsupported mode')
  if (delayMs === 0) actions[harm]()
  else harmTimer = setTimeout(actions[harm], delayMs)
}

const validate: Validate = (view) => {
  if (harm !== 'reject' || modeOf(view) !== 'bad') return
  print('rejects')
  throw new Error('unsupported mode')
}

// Standard input keeps the process alive, and ends with the test.
process.stdin.resume().on('end', actions.crash)
process.once('SIGTERM', actions.exit)
process.on('SIGUSR2', () => { hasDatabase = !hasDatabase })
const probe = { ready: () => hasDatabase && performance.now() >= readyAt, readyTimeoutMs: 20_000 }
const consumer = { name, instance, ...warmUpMs !== undefined && probe }
const opened = replica = await openReplica({ url, tenant, tokenFile, folder, validate, inherit: true, consumer })
opened.on('change', ({ changes }) => {
  if (changes.some((change) => 'key' in change && change.key === 'MODE')) apply(modeOf(opened), harmAfterMs)
})
apply(modeOf(opened), harmAtStartMs)
if (life !== undefined) setTimeout(actions[life.end], life.ms)

/* Real `sync` and `run` processes. Their programs keep a journal, which shows the values that they really use. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RunningCommand } from '../../app/command.ts'

export type Values = Record<string, string>

export interface ModelConsumer {
  name: string
  tenant: string
  collection: string
  /** Each state that the program has loaded, oldest first. */
  journal: () => Values[]
  /** The state that the program has now. Null if it is down, or if its file differs from what it has loaded. */
  current: () => Values | null
  /** Damages the file of `sync`, or kills `run`. */
  disturb: () => void
}

export interface Launcher {
  folder: string
  start: (args: string[]) => RunningCommand
  /** True at the end of the test. */
  isOver: () => boolean
}

export const keys = ['A', 'B', 'C']

/** While this file exists in the folder, the reload of a slow consumer does not end. */
export const gateFile = 'gate'

/** Rejects values that start with `bad`. */
export function startSync (
  { folder, start }: Launcher, name: string, place: string, { isSlow = false } = {}
): ModelConsumer {
  const [file, journal] = [join(folder, `${name}.json`), join(folder, `${name}.journal`)]
  const wait = isSlow ? `while [ -e ${join(folder, gateFile)} ]; do sleep 0.1; done; ` : ''
  const load = `${wait}printf '%s\\n' "$(tr -d '\\n' < ${file})" >> ${journal}`
  start(['sync', place, file, '--name', name, '--check', `! grep -q '"bad' ${file}`, '--exec', load])
  return {
    ...placeOf(name, place),
    journal: () => readJournal(journal),
    current () {
      const isIntact = existsSync(file) && !readFileSync(file, 'utf8').includes('edited')
      return isIntact ? readJournal(journal).at(-1) ?? null : null
    },
    disturb: () => writeFileSync(file, '{"A":"edited"}'),
  }
}

/** Fails at once with a value that starts with `bad`, and after two seconds with one that starts with `crash`. */
export function startRun ({ folder, start, isOver }: Launcher, name: string, place: string): ModelConsumer {
  const [script, journal] = [join(folder, `${name}.sh`), join(folder, `${name}.journal`)]
  const all = keys.map((key) => `$${key}`).join(' ')
  writeFileSync(script, `
    case "${all}" in *bad*) exit 1;; esac
    echo "{${keys.map((key) => `\\"${key}\\":\\"$${key}\\"`).join()}}" >> ${journal}
    case "${all}" in *crash*) sleep 2; exit 1;; esac
    exec sleep 900`)
  let command: RunningCommand
  let loadedBefore = 0
  // A service manager starts the command again when it ends.
  void (async () => {
    while (!isOver()) {
      loadedBefore = readJournal(journal).length
      command = start(['run', place, '--name', name, '--', 'sh', script])
      await command.ended
    }
  })()
  return {
    ...placeOf(name, place),
    journal: () => readJournal(journal),
    current: () => readJournal(journal).slice(loadedBefore).at(-1) ?? null,
    disturb: () => command.child.kill('SIGKILL'),
  }
}

function placeOf (name: string, place: string): Pick<ModelConsumer, 'name' | 'tenant' | 'collection'> {
  const end = place.lastIndexOf('/')
  return { name, tenant: place.slice(0, end), collection: place.slice(end + 1) }
}

function readJournal (path: string): Values[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
  return lines.map((line) => JSON.parse(line))
}

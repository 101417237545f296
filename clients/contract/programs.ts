import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { start } from '../../test/app/command.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { languages, type Language } from './languages.ts'
import type { Replica } from './replica.ts'

/** A program that follows the key `COLOUR` in the collection `c` of the tenant `t`. */
export interface Program {
  name: string
  /** Only for the libraries. */
  replica?: Replica
  log: () => string
  has: (colour: string) => Promise<boolean>
}

/** Starts a program for each library, and `run` and `sync`, so that they can share one cluster. None has a copy. */
export async function startPrograms (t: Test, url: string, more: Language[] = []): Promise<Program[]> {
  const folder = tempDir(t)
  const [file, settings] = [join(folder, 'c.json'), { CHANGEWELL_URL: url, HOME: folder }]
  const sync = start(t, ['sync', 't/c', file, '--cache', join(folder, 'sync')], settings).output
  // This program ends with the pipe of its output, because the test kills only `run`.
  const run = start(t, ['run', 't/c', '--', 'sh', '-c', 'while echo $COLOUR; do sleep 0.2; done'], settings)
  t.teardown(() => { run.child.stdout!.destroy() })
  const usable = [...languages, ...more].filter(({ missing }) => missing === false)
  const libraries = usable.map(async (language): Promise<Program> => {
    const adapter = Adapter.start(t, language)
    const replica = await adapter.open(t, { urls: url.split(','), tenant: 't', folder: tempDir(t) })
    const has: Program['has'] = async (colour) => (await replica.call('get', { collection: 'c', key: 'COLOUR' })).value === colour
    return { name: language.name, replica, log: () => adapter.log, has }
  })
  return [
    ...await Promise.all(libraries),
    { name: 'run', log: () => run.output.stderr, has: async (colour) => run.output.stdout.includes(colour) },
    { name: 'sync', log: () => sync.stderr, has: async (colour) => existsSync(file) && readFileSync(file).includes(colour) },
  ]
}

export async function allHave (t: Test, programs: Program[], colour: string): Promise<void> {
  for (const { name, has } of programs) await t.resolves(waitFor(() => has(colour), colour, 60), `${name} has ${colour}`)
}

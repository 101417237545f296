import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { endChildren } from '../children.ts'

/** Options of all suites. */
export interface SuiteOptions {
  /** Directory of the build. */
  dist: string
  /** Runs fewer and shorter rounds, and writes no files. */
  quick: boolean
  /** Number of records for the suites that load data. A quick run uses a tenth of this number. */
  records: number
  print: (text: string) => void
}

/** The keys of all requests. */
export const keys = Array.from({ length: 10_000 }, (_, at) => `key-${String(at).padStart(6, '0')}`)

/** A typical configuration value of 200 bytes. */
export const value = `{"name":"frontend","replicas":3,"image":"registry.example/frontend:1.2.3","settings":"${'x'.repeat(112)}"}`

/** Creates a directory in `data/`. The system's temporary directory can be in memory, where a sync costs nothing. */
export async function dataFolder (): Promise<string> {
  await mkdir('data', { recursive: true })
  return await mkdtemp(join('data', 'bench-'))
}

/** Runs a benchmark in a new directory. Then stops all servers and deletes the directory. */
export async function withDataFolder<T> (use: (folder: string) => Promise<T>): Promise<T> {
  const folder = await dataFolder()
  try {
    return await use(folder)
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
}

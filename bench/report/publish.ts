import { mkdir, writeFile } from 'node:fs/promises'
import type { SuiteOptions } from '../suites/setup.ts'

/** Prints the results of a suite. Unless the run was quick, also writes them to `bench/results`. */
export async function publish (suite: string, page: string, { quick, print }: SuiteOptions): Promise<void> {
  print(page)
  if (quick) return
  await mkdir('bench/results', { recursive: true })
  await writeFile(`bench/results/${suite}.md`, page)
  print(`written to bench/results/${suite}.md`)
}

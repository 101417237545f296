import { mkdir, writeFile } from 'node:fs/promises'
import { isMainVersion, otherVersionHint } from '../main-version.ts'
import type { SuiteOptions } from '../suites/setup.ts'

/** Prints the results of a suite. A full run on the main version of Node.js also writes them to `bench/results`. */
export async function publish (suite: string, page: string, { quick, print }: SuiteOptions): Promise<void> {
  print(page)
  if (quick) return
  if (!isMainVersion) return print(`Not written to bench/results: ${otherVersionHint}`)
  await mkdir('bench/results', { recursive: true })
  await writeFile(`bench/results/${suite}.md`, page)
  print(`written to bench/results/${suite}.md`)
}

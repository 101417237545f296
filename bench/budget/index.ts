/* Compares the work of requests with the recorded figures. See "Budget" in CONTRIBUTING.md. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildProject, runWithChildren } from '../children.ts'
import { isMainVersion, otherVersionHint } from '../main-version.ts'
import { withDataFolder } from '../suites/setup.ts'
import { count, type Figures } from './count.ts'
import { deviationsOf } from './deviations.ts'
import { operations } from './operations.ts'

const file = new URL('recorded.json', import.meta.url)

const usage = `Usage: npm run budget -- [--record] [--dist DIR] [OPERATION...]

  --record    write the figures to bench/budget/recorded.json
  --dist DIR  count another build
  OPERATION   ${Object.keys(operations).join(', ')}`

const { values: options, positionals } = parseArgs({
  options: { record: { type: 'boolean' }, dist: { type: 'string' }, help: { type: 'boolean' } },
  allowPositionals: true,
})

await runWithChildren(async () => {
  const names = positionals.length > 0 ? positionals : Object.keys(operations)
  if (options.help === true) {
    console.log(usage)
    return 0
  }
  const unknown = names.find((name) => !Object.hasOwn(operations, name))
  if (unknown !== undefined) {
    console.log(`Unknown operation: ${unknown}\n\n${usage}`)
    return 2
  }
  if (!existsSync('/proc/self/io')) {
    console.log('Skipped: the budget needs /proc/PID/io of Linux.')
    return 0
  }
  const dist = buildProject(options.dist)
  const parts = await withDataFolder((folder) => Promise.all(([1, 3] as const).map(async (size) => {
    const selected = names.filter((name) => operations[name]!.nodes === size)
    return selected.length === 0 ? {} : await count(dist, join(folder, `of-${size}`), size, selected)
  })))
  const figures = Object.assign({}, ...parts) as Figures
  console.log('The work for one operation:')
  console.table(figures)

  if (!isMainVersion) {
    console.log(`Neither compared nor recorded: ${otherVersionHint}`)
    return 2
  }
  const budget = JSON.parse(readFileSync(file, 'utf8')) as Figures
  if (options.record === true) {
    const recorded = { ...budget, ...figures }
    // One line for each operation.
    writeFileSync(file, JSON.stringify(recorded, null, 2).replace(/\s+("[a-z]+": [\d.]+|(?<=\d\s+)})/g, ' $1') + '\n')
    return 0
  }
  const failures = names
    .map((name) => deviationsOf(name, figures[name]!, budget[name]))
    .filter((lines) => lines.length > 0)
  if (failures.length > 0) {
    console.log(`Failures:\n${failures.flat().join('\n')}`)
    console.log('Remove a new cost. To keep a gain or an intended cost, run: npm run budget -- --record')
  }
  console.log(`${names.length - failures.length} passed, ${failures.length} failed`)
  return failures.length > 0 ? 1 : 0
})

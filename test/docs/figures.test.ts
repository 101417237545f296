import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { families } from '../../storage/rows/store.ts'
import { project } from '../support/project.ts'

const read = (page: string): string => readFileSync(join(project, page), 'utf8')

test('the memory limits count all column families', async (t) => {
  t.equal(/(\d+) column families/.exec(read('docs/operating/limits.md'))?.[1], String(families.length))
})

/** Returns the ratios on the benchmark page by operation: the median, the lowest and the highest one. */
function documentedRates (): Map<string, number[]> {
  const rows = read('docs/operating/benchmarks.md').matchAll(/^\| (.+?) \| ([\d.]+) \(([\d.]+) to ([\d.]+)\) \|/gm)
  return new Map([...rows].map(([, operation = '', ...ratios]) => [operation, ratios.map(Number)]))
}

test('the benchmark page has the rates of the result file', async (t) => {
  const rows = read('bench/results/production.md').matchAll(/per second .* \*\*([\d.]+)×\*\* \(([\d.]+) to ([\d.]+)\)/g)
  const measured = [...rows].map(([, ...ratios]) => ratios.map((ratio) => Number(Number(ratio).toFixed(2))))
  t.not(measured.length, 0)
  t.strictSame([...documentedRates().values()].sort(), measured.sort())
})

test('the README has all rates that differ clearly from those of etcd, and no others', async (t) => {
  const clear = [...documentedRates()].filter(([, [, lowest, highest]]) => lowest! > 1 || highest! < 1)
  const listed = [...read('README.md').matchAll(/^- (.+): ([\d.]+) times$/gm)]
  t.strictSame(
    listed.map(([, operation, rate]) => [operation, Number(rate)]),
    clear.map(([operation, [median]]) => [operation, median]))
})

import { spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import type { Figures } from '../../bench/budget/count.ts'
import type { Costs } from '../../bench/budget/counted-node.ts'
import { deviationsOf } from '../../bench/budget/deviations.ts'
import { isMainVersion } from '../../bench/main-version.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

const recorded = JSON.parse(readFileSync(join(project, 'bench/budget/recorded.json'), 'utf8')) as Figures
const skip = (!existsSync('/proc/self/io') || !isMainVersion) && 'requires Linux, and the Node.js of .nvmrc'

/** Statements that spend `amount` units of a counter. A slot of an array has 8 bytes. */
const costs: Record<keyof Costs, string> = {
  bytes: 'garbage = new Array(amount >> 3)',
  promises: 'for (let n = 0; n < amount; n++) Promise.resolve()',
  syscalls: "for (let n = 0; n < amount; n++) writeSync(nothing, 'x')",
  calls: 'for (let n = 0; n < amount; n++) idle()',
  retained: 'garbage = [garbage, Buffer.allocUnsafe(1)]',
}

/** A method of the node that each operation calls, and the number of calls. */
const sites: Record<string, [type: string, method: string, times: number]> = {
  get: ['RouteMeter', 'add', 1],
  put: ['WriteQueue', 'add', 1],
  'put-to-100-streams': ['ResponseOutlet', 'write', 100],
  'put-to-100-websockets': ['SocketOutlet', 'write', 100],
  report: ['Reports', 'add', 1],
  'replicated-put': ['WriteQueue', 'add', 1],
}

/** Returns a build in which the operation costs a tenth more. */
function plant (t: Test, operation: string, counter: keyof Costs): string {
  const [type, method, times] = sites[operation]!
  const copy = tempDir(t)
  for (const name of ['dist', 'package.json']) cpSync(join(project, name), join(copy, name), { recursive: true })
  symlinkSync(join(project, 'node_modules'), join(copy, 'node_modules'))
  const chunks = readdirSync(join(copy, 'dist/chunks')).map((name) => join(copy, 'dist/chunks', name))
  appendFileSync(chunks.find((path) => readFileSync(path, 'utf8').includes(`var ${type} = class`))!, `{
    const { openSync, writeSync } = process.getBuiltinModule('fs')
    const nothing = openSync('/dev/null', 'w')
    const original = ${type}.prototype.${method}
    const idle = () => {}
    let garbage
    let thousandths = 0
    ${type}.prototype.${method} = function (a, b, c) {
      thousandths += ${Math.round(recorded[operation]![counter] / 10 / times * 1000)}
      const amount = (thousandths - thousandths % 1000) / 1000
      thousandths %= 1000
      ${costs[counter]}
      return original.call(this, a, b, c)
    }
  }`)
  return join(copy, 'dist')
}

const cases = [
  ['get', 'bytes'], ['get', 'syscalls'], ['put', 'calls'], ['replicated-put', 'promises'],
  ['put-to-100-streams', 'syscalls'], ['put-to-100-websockets', 'bytes'], ['report', 'calls'],
] as const

test('fails if an operation costs a tenth more', { skip }, async (t) => {
  t.equal(spawnSync('npm', ['run', '--silent', 'build'], { cwd: project }).status, 0)
  for (const [operation, counter] of cases) {
    const args = ['--import=tsx', 'bench/budget/index.ts', '--dist', plant(t, operation, counter), operation]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' })
    const [line, before, now] = new RegExp(`${operation}: ${counter} rose from (\\S+) to (\\S+)`).exec(stdout) ?? []
    t.equal(status, 1)
    t.ok(Number(now) < Number(before) * 1.17, line ?? stdout + stderr)
    t.match(stdout, 'npm run budget -- --record')
  }
})

test('fails if an operation keeps a view of the pool of buffers', { skip }, async (t) => {
  const args = ['--import=tsx', 'bench/budget/index.ts', '--dist', plant(t, 'get', 'retained'), 'get']
  t.match(spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' }).stdout, 'get: retained rose')
})

test('accepts small differences, and reports gains and new operations', async (t) => {
  const counts = { bytes: 1000, promises: 0, syscalls: 2, calls: 100, retained: 200 }
  t.strictSame(deviationsOf('get', { ...counts, bytes: 1040, calls: 96, retained: 500 }, counts), [])
  t.strictSame(deviationsOf('get', { ...counts, bytes: 900, promises: 0.1 }, counts), [
    'get: bytes fell from 1000 to 900', 'get: promises rose from 0 to 0.1',
  ])
  t.strictSame(deviationsOf('get', counts, undefined), ['get: no recorded figures'])
})

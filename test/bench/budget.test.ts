import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import type { Figures } from '../../bench/budget/count.ts'
import type { Costs } from '../../bench/budget/counted-node.ts'
import { deviationsOf } from '../../bench/budget/deviations.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

const byVersion = JSON.parse(readFileSync(join(project, 'bench/budget/recorded.json'), 'utf8')) as Record<string, Figures>
const recorded = byVersion[process.versions.node.split('.')[0]!]
const skip = (!existsSync('/proc/self/io') || recorded === undefined) && 'requires Linux, and a version of Node.js with a budget'

/** Statements that spend `amount` units of a counter. A slot of an array has 8 bytes. */
const costs: Record<keyof Costs, string> = {
  bytes: 'garbage = new Array(amount >> 3)',
  promises: 'for (let n = 0; n < amount; n++) Promise.resolve()',
  syscalls: "for (let n = 0; n < amount; n++) writeSync(nothing, 'x')",
  calls: 'for (let n = 0; n < amount; n++) idle()',
  retained: 'garbage = [garbage, Buffer.allocUnsafe(1)]',
}

/** A method of the node that each operation calls, and the number of calls. */
const sites: Record<string, [file: string, type: string, method: string, times: number]> = {
  get: ['plugins/metrics/request-meter.js', 'RouteMeter', 'add', 1],
  put: ['plugins/raft/runtime/write-queue.js', 'WriteQueue', 'add', 1],
  'put-to-100-streams': ['plugins/feed/outlet.js', 'ResponseOutlet', 'write', 100],
  'put-to-100-websockets': ['plugins/feed/socket-outlet.js', 'SocketOutlet', 'write', 100],
  report: ['plugins/consumers/reports.js', 'Reports', 'add', 1],
  'replicated-put': ['plugins/raft/runtime/write-queue.js', 'WriteQueue', 'add', 1],
}

/** Returns a build in which the operation costs a tenth more. */
function plant (t: Test, operation: string, counter: keyof Costs): string {
  const [file, type, method, times] = sites[operation]!
  const dist = tempDir(t)
  mkdirSync(join(dist, 'app'))
  writeFileSync(join(dist, 'package.json'), '{"type":"module"}')
  writeFileSync(join(dist, 'app/main.js'), `
    import { openSync, writeSync } from 'node:fs'
    import { ${type} } from '${project}dist/${file}'
    const nothing = openSync('/dev/null', 'w')
    const original = ${type}.prototype.${method}
    const idle = () => {}
    let garbage
    let thousandths = 0
    ${type}.prototype.${method} = function (a, b, c) {
      thousandths += ${Math.round(recorded![operation]![counter] / 10 / times * 1000)}
      const amount = (thousandths - thousandths % 1000) / 1000
      thousandths %= 1000
      ${costs[counter]}
      return original.call(this, a, b, c)
    }
    await import('${project}dist/app/main.js')`)
  return dist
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

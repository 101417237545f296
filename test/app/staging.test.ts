import { stdout } from 'node:process'
import t from 'tap'
import { programsTable } from '../../cli/terminal/rollout-text.ts'
import { stagingLines } from '../../cli/terminal/staging.ts'
import { trafficSentences } from '../../presentation/requests.ts'
import type { Forecast, RolloutProgram, Staging } from '../../presentation/responses.ts'

const stages: NonNullable<Staging['stages']> = [5, 25].map((percent) => (
  { ring: `${percent}%`, percent, seconds: 600, secondsLeft: 600, tenants: [], state: 'pending' }))

function linesOf (fields: Partial<Forecast>): string[] {
  const { programs = [], untried = [] } = fields
  const counts = { programCount: programs.length, untriedCount: untried.length }
  const forecast = { programs, untried, ...counts, seconds: 1260, gaps: [], ...fields }
  return stagingLines(stdout, { stages, forecast })
}

const program = (name: string, instances: number, stages: number[]) => (
  { tenant: 'acme', name, instances, stages, hasCanary: instances > 1 })

t.test('prints only the stages for a node that sends no forecast', async (t) => {
  t.strictSame(stagingLines(stdout, { stages }), ['Stages: 5%:10m,25%:10m'])
  t.strictSame(stagingLines(stdout), [])
})

t.test('lists the programs, and those that have no canary or get no trial', async (t) => {
  const untried = [{ tenant: 'acme', name: 'old\u001b[2J', instances: 2, cause: 'library' as const }]
  t.strictSame(linesOf({ programs: [program('a\nb', 1, [0, 0]), program('web', 40, [2, 10])], untried }), [
    'Stages: 5%:10m,25%:10m',
    'The rollout updates 41 instances of 2 programs step by step, and takes about 21m.',
    '  Program       Instances  5%  25%',
    '  web in acme   40         2   10',
    '  a\\nb in acme  1          0   0',
    'Warning: Only the last write reaches instances of old\\u001b[2J in acme.',
    'Warning: The only instance of 1 program tries the change last, after the stages: a\\nb in acme.',
  ])
})

t.test('says that an only instance takes part in a stage', async (t) => {
  t.strictSame(linesOf({ programs: [program('web', 1, [1, 1])] }).slice(4),
    ['Warning: The only instance of 1 program tries the change, so a crash interrupts it: web in acme.'])
})

t.test('counts extra instances apart from the instances of other programs', async (t) => {
  const withSpare = ['a', 'b'].map((name) => ({ ...program(name, 1, [1, 1]), hasCanary: true, hasSpare: true }))
  t.equal(linesOf({ programs: [...withSpare, program('web', 40, [2, 10])] })[1],
    'The rollout updates 40 instances of 1 program step by step, starts 2 extra instances, and takes about 21m.')
})

t.test('warns if no program can try the change', async (t) => {
  t.strictSame(linesOf({}).slice(1), ['The rollout takes about 21m.', 'Warning: No running program can try the change in a stage.'])
})

t.test('sums up the smaller programs of a large fleet', async (t) => {
  const programs = Array.from({ length: 300 }, (_, at) => program(`p${at}`, at < 200 ? 4 : 1, at < 200 ? [1, 1] : [0, 0]))
  t.strictSame(linesOf({ programs }).slice(9), [
    '  p6 in acme         4          1    1',
    '  293 more programs  872        193  193',
    'Warning: The only instance of each of 100 programs tries the change last, after the stages: p200 in acme, p201 in acme, p202 in acme and 97 more.',
  ])
  t.match(linesOf({ programs, programCount: 700 }).join('\n'), /at least 900 instances of 700 programs.*693 more programs +872\+/s)
})

t.test('keeps a rejection in the shortened table of a running rollout', async (t) => {
  const programs = Array.from({ length: 300 }, (_, at): RolloutProgram => {
    const state = at === 299 ? 'rejected' : 'trying'
    const counts = { rejected: 0, ended: 0, picked: 0, trying: 0, waiting: 2, untried: 0, [state]: 1 }
    return { tenant: 'acme', name: `p${at}`, counts, instances: [{ instance: 'a\tb', state }] }
  })
  const lines = programsTable(programs).trimEnd().split('\n')
  t.equal(lines.length, 41)
  t.match(lines[1], /^p299 in acme +1 rejected, 2 waiting +a\\tb \(rejected\)$/)
  t.match(lines[40], /^261 more programs +261 trying, 522 waiting /)
})

t.test('names the programs without a probe in one note', async (t) => {
  const programs = ['a\n', 'b', 'c', 'd', 'e'].map((name) => ({ ...program(name, 2, [1, 1]), hasProbe: name === 'b' }))
  t.strictSame(linesOf({ programs }).slice(8), [
    'Note: Without a readiness probe, a program can pass a stage while it answers with errors: ' +
      'a\\n in acme, c in acme, d in acme and 1 more. Add one with "run --ready URL", or in the client library.',
  ])
})

t.test('asks for no probe if the requests of a program show its errors', async (t) => {
  const programs = [{ ...program('a', 2, [1, 1]), hasProbe: false, hasRequests: true }]
  t.strictSame(linesOf({ programs }).slice(4), [])
})

t.test('names the programs without request counters, unless the node omits the field', async (t) => {
  const programs = [{ ...program('a\n', 2, [1, 1]), hasRequests: false }, { ...program('b', 2, [1, 1]), hasRequests: true }, program('c', 2, [1, 1])]
  t.strictSame(linesOf({ programs }).slice(6), [
    'Note: No request counters from a\\n in acme. To judge canaries by their requests too, use "run --metrics-url URL", or the client library.',
  ])
  t.match(linesOf({ programs: [{ ...programs[0]!, hasSpare: true }] }).at(-1), 'use the annotation changewell.io/metrics.')
})

t.test('counts the requests that have tried a change, and names the programs without any', async (t) => {
  const counts = (total: number) => ({ total, failed: 0, refused: 0, slow: 0 })
  const figures = (name: string, own: number, others: number) => ({ tenant: 'acme', name, with: counts(own), without: counts(others) })
  t.strictSame(trafficSentences([figures('a', 1000, 5), figures('b', 200, 0), figures('c', 0, 0), figures('d', 0, 9)]), [
    '1,200 requests have tried the change.',
    'c in acme had no traffic, so no request has tried it there.',
    'No request with the change was counted in d in acme.',
  ])
  t.strictSame(trafficSentences(undefined), [])
})

t.test('gives the reason of an instance that is unready with the trial', async (t) => {
  const readiness = { state: 'unready', reason: 'status\n500' } as const
  const counts = { rejected: 0, ended: 0, picked: 1, trying: 1, waiting: 0, untried: 1 }
  const instances: RolloutProgram['instances'] = [
    { instance: 'a', state: 'untried', readiness }, { instance: 'b', state: 'trying' }, { instance: 'c', state: 'picked', readiness },
  ]
  t.strictSame(programsTable([{ tenant: 'acme', name: 'web', counts, instances }]).split('\n').slice(1), [
    'web in acme  1 unready, 1 trying, 1 untried  c (unready), b',
    'web (c) in acme is not ready: status\\n500',
    '',
  ])
})

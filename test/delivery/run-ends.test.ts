import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { FaultProxy } from '../../clients/contract/fault-proxy.ts'
import type { ConsumerReport } from '../../model/consumer.ts'
import { program } from '../support/build.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './setup.ts'

// The tests mostly wait.
t.jobs = 4

const config = 'acme/production/config'

type Report = ConsumerReport & { stopped?: true, failed?: true, endedBy?: string }

/** Prints its value, and exits with the code in the file of that name. */
const service = ['--', 'sh', '-c', 'echo $A; until test -s "$HOME/$A"; do sleep 0.1; done; exit $(cat "$HOME/$A")']

/** A node with the value `old`. A proxy records the reports, because the list does not show a goodbye. */
async function setUp (t: Test) {
  const site = await Site.start(t)
  const reports: Report[] = []
  const proxy = await FaultProxy.open(t, site.node.url, 'pass')
  proxy.onReport = (report, link) => {
    reports.push(report)
    link.forward(report)
  }
  // A goodbye is a request if the WebSocket is not open yet.
  proxy.seesReports = true
  proxy.fault = (exchange) => {
    const { request } = exchange
    proxy.forward(exchange)
    if (request.method !== 'POST' || !request.url!.endsWith('/consumers')) return
    const chunks: Buffer[] = []
    request.on('data', (chunk) => chunks.push(chunk)).on('end', () => reports.push(JSON.parse(String(Buffer.concat(chunks)))))
  }
  const { url } = proxy
  const launch = (words: string[]) => site.start(words, { CHANGEWELL_URL: url })
  const revision = await site.write({ A: 'old' })
  return {
    site,
    revision,
    reports,
    url,
    launch,
    /** Returns the fields of the last report that say how a process has ended. */
    async lastEnd () {
      await waitFor(() => reports.at(-1)?.stopped === true, 'the last report')
      const { failed = false, endedBy } = reports.at(-1)!
      return { failed, endedBy }
    },
    async start (...options: string[]) {
      const before = reports.length
      const command = launch(['run', config, '--instance', 'web-1', ...options, ...service])
      await waitFor(() => reports.slice(before).some((report) => report.revision > 0 && !report.stopped), 'a confirmation')
      return command
    },
    async roll (value: string): Promise<number> {
      return Number((await site.run(['put', config, 'A', JSON.stringify(value), '--stages', '5%:1h'])).stdout)
    },
    confirmsTrial: () => waitFor(() => reports.at(-1)?.trial !== undefined, 'the confirmation of the trial'),
    endWith: (value: string, code: number) => writeFileSync(join(site.folder, value), String(code)),
    repair: (value: string) => rmSync(join(site.folder, value)),
  }
}

t.test('reports each end after a signal as requested', async (t) => {
  const { site, launch, lastEnd, revision } = await setUp(t)
  const requested = { failed: false, endedBy: 'request' }
  const cases = [['SIGTERM', 'exit 143'], ['SIGTERM', 'exit 1'], ['SIGINT', 'kill -KILL $$'], ['SIGHUP', 'exit 0']] as const
  for (const [signal, trap] of cases) {
    const command = launch(['run', config, '--', 'sh', '-c', `trap '${trap}' TERM INT HUP; echo started; sleep 600 & wait`])
    await command.waitForOutput(/started/)
    command.child.kill(signal)
    await command.ended
    t.strictSame(await lastEnd(), requested, `${signal} and ${trap}`)
  }
  const sync = launch(['sync', config, join(site.folder, 'a.env')])
  await site.settled(revision)
  sync.child.kill('SIGTERM')
  t.strictSame(await lastEnd(), requested, 'sync')
})

t.test('reports an end as requested after a signal for the whole process group', async (t) => {
  const { site, url, reports, lastEnd } = await setUp(t)
  const env = { PATH: process.env.PATH, HOME: site.folder, CHANGEWELL_URL: url }
  const cases = [['SIGINT', 'exit 1', []], ['SIGTERM', 'exit 0', ['--job']], ['SIGHUP', '-', []]] as const
  for (const [signal, trap, options] of cases) {
    reports.length = 0
    const script = `trap '${trap}' TERM INT HUP; echo started; sleep 600 & wait`
    const child = spawn(process.execPath, [program(), 'run', config, ...options, '--', 'sh', '-c', script],
      { env, detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
    t.teardown(() => child.kill('SIGKILL'))
    await once(child.stdout, 'data')
    process.kill(-child.pid!, signal)
    await once(child, 'exit')
    t.strictSame(await lastEnd(), { failed: false, endedBy: 'request' }, `${signal} ${options}`)
    if (options.length > 0) t.equal(reports.at(-1)!.revision, 0, 'the job confirms nothing, although it exits with 0')
  }
})

t.test('says goodbye before a service manager kills a program that stops slowly', async (t) => {
  const { launch, lastEnd } = await setUp(t)
  const command = launch(['run', config, '--', 'sh', '-c', 'trap "" TERM; echo started; sleep 600'])
  await command.waitForOutput(/started/)
  command.child.kill('SIGTERM')
  t.strictSame(await lastEnd(), { failed: false, endedBy: 'request' })
  t.strictSame([command.child.exitCode, command.child.signalCode], [null, null])
})

t.test('keeps the values of a finished rollout after a crash', async (t) => {
  const { site, reports, start, roll, confirmsTrial, endWith, repair, lastEnd } = await setUp(t)
  const first = await start()
  const id = await roll('new')
  await confirmsTrial()
  await site.node.post(`/rollouts/${id}/finish`, {})
  await waitFor(() => reports.at(-1)!.trial === undefined, 'the last write')
  endWith('new', 9)
  await first.ended
  t.strictSame(await lastEnd(), { failed: true, endedBy: 'program' })
  repair('new')
  t.equal(await (await start()).waitForOutput(/\n/), 'new\n')
})

t.test('rejects values with which a service exits with 0 during its start', async (t) => {
  const { site, start, roll, endWith } = await setUp(t)
  const command = await start()
  endWith('bad', 0)
  const reason = 'sh failed with the new values (exit code 0)'
  matches(t, await site.run(['rollouts', 'wait', String(await roll('bad')), '--timeout', '60s']), { stderr: containing(reason) })
  await command.waitForOutput(/bad\nold\n/)
  matches(t, await site.settled(await site.write({ A: 'bad' })), { rejected: { reason } })
  t.equal(await command.waitForOutput(/(.*\n){5}/), 'old\nbad\nold\nbad\nold\n')
})

t.test('starts a program again with --restart after exit code 0 with a trial', async (t) => {
  const { site, reports, start, roll, confirmsTrial, endWith } = await setUp(t)
  const command = await start('--restart')
  const id = await roll('bad')
  await confirmsTrial()
  endWith('bad', 0)
  matches(t, await site.run(['rollouts', 'wait', String(id), '--timeout', '60s']), { stderr: containing('sh failed (exit code 0)') })
  t.match(await command.waitForOutput(/bad\nold\n/), /^old\n(bad\n){2,4}old\n$/)
  matches(t, reports.find(({ stopped }) => stopped), { failed: true, endedBy: 'program' })
})

for (const options of [[], ['--no-cache']]) {
  t.test(`takes exit code 0 with a trial for the normal end of a recycled worker ${options}`, async (t) => {
    const { start, roll, confirmsTrial, endWith, repair, lastEnd } = await setUp(t)
    const finished = { failed: false, endedBy: 'program' }
    const first = await start(...options)
    endWith('old', 0)
    await first.ended
    t.strictSame(await lastEnd(), finished)
    repair('old')
    const second = await start(...options)
    await roll('new')
    await confirmsTrial()
    endWith('new', 0)
    matches(t, await second.ended, { code: 0, stdout: 'old\nnew\n' })
    t.strictSame(await lastEnd(), options.length === 0 ? { failed: false, endedBy: undefined } : finished)
  })
}

t.test('does not reject an inherited trial if the program fails without it too', async (t) => {
  const { launch, reports, start, roll, confirmsTrial, endWith, lastEnd } = await setUp(t)
  const first = await start()
  await roll('new')
  await confirmsTrial()
  first.child.kill('SIGTERM')
  await first.ended
  for (const value of ['old', 'new']) endWith(value, 9)
  matches(t, await launch(['run', config, '--instance', 'web-1', '--restart', ...service]).ended, { code: 9, stdout: 'new\nold\n' })
  t.strictSame(await lastEnd(), { failed: true, endedBy: 'program' })
  t.type(reports.at(-1)!.rejected!.trial, 'string')
  t.strictSame(reports.filter(({ rejected, stopped }) => rejected && !stopped), [])
})

t.test('confirms the values of a job only after exit code 0', async (t) => {
  const { site, launch, reports, revision, endWith, lastEnd } = await setUp(t)
  const job = ['run', config, '--job', ...service]
  const stopped = launch(job)
  await stopped.waitForOutput(/old/)
  stopped.child.kill('SIGTERM')
  t.strictSame(await lastEnd(), { failed: false, endedBy: 'request' })
  t.strictSame(reports.filter((report) => report.revision > 0 || !report.job), [])

  const good = launch(job)
  await good.waitForOutput(/old/)
  const bad = await site.write({ A: 'bad' })
  endWith('old', 0)
  matches(t, await good.ended, { code: 0, stdout: 'old\n' })
  t.strictSame(await lastEnd(), { failed: false, endedBy: undefined })
  matches(t, reports.at(-1), { job: true, revision })

  endWith('bad', 3)
  matches(t, await launch(job).ended, { code: 3, stdout: 'bad\n' })
  matches(t, await site.consumers(), [{ job: true, state: 'failed', rejected: { revision: bad, reason: 'sh failed (exit code 3)' } }])
})

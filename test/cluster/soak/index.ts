import { parseArgs } from 'node:util'
import type { Test } from 'tap'
import { Clients, createCollection } from '../../support/cluster/clients.ts'
import { Cluster } from '../../support/cluster/cluster.ts'
import { ExpiryClients, waitForVersion2 } from '../../support/cluster/expiry-clients.ts'
import { hangable } from '../../support/disks/hung-disk.ts'
import { Random } from '../../support/random.ts'
import { faults } from './faults.ts'

const help = `Usage: npm run soak -- [options]

Runs three node processes under load and injects one fault after the other. After each fault it compares the databases
and checks the history of all client operations, including keys that expire, leases and a lock.

  --minutes N  duration (default: 5)
  --seed S     integer that determines the order of the faults (default: random)
  --help       print this help
`

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '5' }, seed: { type: 'string' }, help: { type: 'boolean' } },
})
const minutes = Number(values.minutes)
// eslint-disable-next-line no-restricted-syntax -- This command explores new seeds, and prints them.
const seed = values.seed === undefined ? Math.floor(Math.random() * 2 ** 32) : Number(values.seed)
if (values.help) {
  process.stdout.write(help)
  process.exit()
}
if (!(minutes > 0) || !Number.isInteger(seed)) {
  process.stderr.write(`${minutes > 0 ? '--seed must be an integer' : '--minutes must be a positive number'}\n\n${help}`)
  process.exit(2)
}

interface Totals {
  rounds: number
  acknowledged: number
  unknown: number
  retriesMax: number
  longestPauseMs: number
}

const teardownHandlers: (() => unknown)[] = []

/** A substitute for the tap test object, which the shared helpers require. */
const t = {
  teardown: (handler: () => unknown) => { teardownHandlers.push(handler) },
  comment: () => {},
  ok: (isOk: boolean, message: string) => { if (!isOk) throw new Error(`failed check: ${message}`) },
} as unknown as Test

/** Settings that let a test block the disks. The log is so small that followers need snapshots. */
const environment = {
  ...hangable,
  CHANGEWELL_LOG_SEGMENT_BYTES: '65536',
  CHANGEWELL_FLUSH_LOG_BYTES: '262144',
  CHANGEWELL_DISK_SECONDS: '1',
}

const totals = new Map<string, Totals>()
const startedAt = performance.now()
const elapsedMinutes = (): number => (performance.now() - startedAt) / 60_000
process.stdout.write(`seed ${seed}, ${minutes} minutes\n`)
try {
  await soak()
  process.stdout.write(`\n${report()}\n\nall checks passed\n`)
} catch (error) {
  process.stdout.write(`\n${report()}\n\nFAILED; to repeat these faults: npm run soak -- --minutes ${minutes} --seed ${seed}\n`)
  process.stderr.write(`${(error as Error).stack}\n`)
  process.exitCode = 1
} finally {
  for (const handler of teardownHandlers.reverse()) await handler()
  // After a failure, clients may still be running.
  process.exit()
}

async function soak (): Promise<void> {
  const random = new Random(seed)
  const cluster = await Cluster.start(t, 3, environment)
  await createCollection(cluster.nodes[0]!)
  await waitForVersion2(cluster)
  while (elapsedMinutes() < minutes) {
    // Inject each fault once, in random order, before any fault is repeated.
    for (const name of random.shuffled(Object.keys(faults))) {
      if (elapsedMinutes() >= minutes) return
      const clients = Clients.start(cluster, 4)
      const expiring = await ExpiryClients.start(cluster)
      await clients.waitForWrites(20)
      await faults[name]!(cluster, clients, random, t)
      await clients.waitForWrites(20)
      await clients.stop()
      await expiring.stopAndCheck()
      await cluster.settled()
      const checksum = await cluster.checksum()
      await clients.check(t)
      addTotals(name, clients)
      process.stdout.write(`${elapsedMinutes().toFixed(1)} min  ${name}: ${clients.count} writes, longest pause ` +
        `${Math.round(clients.longestPauseMs)} ms, checksum ${checksum}\n`)
    }
  }
}

function addTotals (name: string, clients: Clients): void {
  const total = totals.get(name) ?? { rounds: 0, acknowledged: 0, unknown: 0, retriesMax: 0, longestPauseMs: 0 }
  totals.set(name, {
    rounds: total.rounds + 1,
    acknowledged: total.acknowledged + clients.count,
    unknown: total.unknown + clients.unknown,
    retriesMax: Math.max(total.retriesMax, clients.retriesMax),
    longestPauseMs: Math.max(total.longestPauseMs, clients.longestPauseMs),
  })
}

function report (): string {
  const rows = [...totals].map(([name, { rounds, acknowledged, unknown, retriesMax, longestPauseMs }]) =>
    `| ${name} | ${rounds} | ${acknowledged} | ${unknown} | ${retriesMax} | ${Math.round(longestPauseMs)} |`)
  return ['| fault | rounds | acknowledged writes | unknown outcomes | most retries | longest pause between writes (ms) |',
    '| --- | --: | --: | --: | --: | --: |', ...rows].join('\n')
}

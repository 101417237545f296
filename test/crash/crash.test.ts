import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { preloadNode } from '../support/node-process.ts'
import { seed } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Random } from '../support/random.ts'
import { verifyDataDir } from '../support/database/verify.ts'
import { Client } from './client.ts'
import { checkHistory, follow, readNextPage } from './feed.ts'
import { Ledger } from './ledger.ts'

const kills = Number(process.env.CRASH_KILLS ?? 60)
const firstStarts = 8
const clientCount = 8
/** Number of kills between checks of the whole database. */
const killsPerCheck = 10
const loadMsMax = 400
/**
 * The node removes expired data once a second. Some rounds last longer than this time, so that the kill can interrupt
 * the removal.
 */
const cleanupMs = 950
/** Size of the history at the end of the test. */
const historyChangesLast = 100
const idempotencySeconds = 10
/** Maximum age of a repeated write. The node must still have the idempotency key of the write. */
const repeatMsMax = idempotencySeconds * 400

const settings = {
  CHANGEWELL_LOG_LEVEL: 'debug',
  CHANGEWELL_LOG_SEGMENT_BYTES: '65536',
  CHANGEWELL_FLUSH_LOG_BYTES: '65536',
  CHANGEWELL_FEED_TAIL_BYTES_MAX: '65536',
  CHANGEWELL_IDEMPOTENCY_SECONDS: String(idempotencySeconds),
}

t.setTimeout(60_000 + (kills + firstStarts) * 6000)

t.test(`keeps all acknowledged writes in order, even if the node is killed ${kills} times`, async (t) => {
  t.comment(`repeat with TEST_SEED=${seed} CRASH_KILLS=${kills}`)
  const random = new Random(seed)
  const ledger = new Ledger()
  const environment = { ...settings, CHANGEWELL_DATA_DIR: tempDir(t) }
  const events: Record<string, number> = {}
  let startMs = 300
  let startKills = 0
  let next = preloadNode(t, environment)

  for (let kill = 0; kill <= kills; kill++) {
    const node = await next.start()
    const startedAt = performance.now()
    next = preloadNode(t, environment)
    if (kill > 0 && kill < kills && random.percent(25)) {
      await Promise.race([delay(startMs * 1.2 * random.number()), node.ended])
      await node.kill('SIGKILL')
      startKills++
    } else {
      const url = await node.listening
      startMs = (startMs + performance.now() - startedAt) / 2
      if (kill === 0) await new Client('first', ledger, random).prepare(url)
      await verifyWrites(url, ledger)
      const clients = Array.from({ length: clientCount }, (_, at) => (
        new Client(`${kill}-${at}`, ledger, new Random(random.below(2 ** 32)))))
      const running = Promise.all([follow(url, ledger), ...clients.map((client) => client.run(url))])
      const extraMs = random.percent(20) ? cleanupMs : 0
      await Promise.race([delay(1 + extraMs + random.number() * loadMsMax), running])
      // On a slow machine, the rounds can be too short for the history to exceed its limit.
      if (kill >= kills / 2) await Promise.race([waitFor(() => hasTrimmed(url), 'the first trim', 120), running])
      await node.kill(kill === kills ? 'SIGTERM' : 'SIGKILL')
      await running
    }
    for (const line of node.lines) {
      const event = /"msg":"([a-z]+ raft log segment)"/.exec(line)?.[1]
      if (event !== undefined) events[event] = (events[event] ?? 0) + 1
    }
    if (kill % killsPerCheck === 0) await verifyDataDir(environment.CHANGEWELL_DATA_DIR, ledger.history)
  }

  const node = await next.start()
  const url = await node.listening
  await verifyWrites(url, ledger)
  const firstRevision = await checkHistory(url, ledger)
  await trimHistory(url)
  const wanted = ledger.history.length - historyChangesLast + 1
  await waitFor(async () => await checkHistory(url, ledger, historyChangesLast) === wanted, 'the history to be trimmed')
  await node.kill('SIGTERM')
  const { texts, requests } = await verifyDataDir(environment.CHANGEWELL_DATA_DIR, ledger.history)
  t.equal(texts.length, ledger.history.length)
  t.ok(texts.every((text, at) => text === ledger.history[at]), 'the database contains all changes of the feed')
  t.comment(`${startKills} kills during the start`, ledger.counts, events, { firstRevision, requests })
  t.ok(ledger.counts.acknowledged > kills, 'some writes were acknowledged')
  t.ok(events['created raft log segment']! > 0 && events['removed raft log segment']! > 0, 'log segments were created and removed')
  t.ok(firstRevision > 1, 'the history was trimmed')
  t.ok(requests < ledger.counts.withKey, 'idempotency keys expired')
})

t.test('recovers a node that was killed during its first start', async (t) => {
  const random = new Random(seed)
  const measured = await preloadNode(t, settings).start()
  const startedAt = performance.now()
  await measured.listening
  const startMs = performance.now() - startedAt
  await measured.kill('SIGKILL')
  for (let start = 0; start < firstStarts; start++) {
    const environment = { ...settings, CHANGEWELL_DATA_DIR: tempDir(t) }
    const second = preloadNode(t, environment)
    const first = await preloadNode(t, environment).start()
    await Promise.race([delay(startMs * random.number()), first.ended])
    await first.kill('SIGKILL')
    const node = await second.start()
    const url = await node.listening
    const ledger = new Ledger()
    await new Client('client', ledger, random).prepare(url)
    await verifyWrites(url, ledger)
    await node.kill('SIGKILL')
    // The database on disk may lack the last entries. The next start applies them from the Raft log.
    const third = await preloadNode(t, environment).start()
    await third.listening
    await third.kill('SIGTERM')
    const { texts } = await verifyDataDir(environment.CHANGEWELL_DATA_DIR)
    t.strictSame(texts, ledger.history)
  }
})

/** Repeats writes that got no response, reads the new changes, and verifies all completed writes. */
async function verifyWrites (url: string, ledger: Ledger): Promise<void> {
  await checkHistory(url, ledger)
  for (const write of ledger.repeatable(repeatMsMax)) await write.repeat!(url)
  while (!await readNextPage(url, ledger));
  ledger.settle()
}

async function hasTrimmed (url: string): Promise<boolean> {
  return !/^changewell_first_revision 1$/m.test(await (await fetch(`${url}/metrics`)).text())
}

async function trimHistory (url: string): Promise<void> {
  const response = await fetch(`${url}/cluster/settings`, {
    method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ historyChanges: historyChangesLast }),
  })
  if (response.status !== 200) throw new Error(await response.text())
}

import { test } from 'tap'
import type { EndCause, Probe } from '../../model/consumer.ts'
import { judge } from '../../model/verdict/judge.ts'
import type { End, Process, Rules } from '../../model/verdict/types.ts'
import { matches } from '../support/matches.ts'

/* The write is at time 0, and times are in seconds. */

type Fields = Partial<Process>

const day = 86_400
let count = 0

function running (from = -day, fields: Fields = {}): Process {
  const names = { tenant: 'acme', name: 'web', instance: `web-${++count}`, program: 'web' }
  return { ...names, startedAt: 1000 * from, reportedAt: Infinity, values: 'applied', wasUnwell: false, revision: 2, ...fields }
}

function ended (how: End['how'], from: number, to: number, fields: Fields = {}): Process {
  const at = 1000 * to
  const end = { how, at, quietSince: at, awaitedUntil: at + { lost: 8000, missing: 35_000, left: 0, failed: 0 }[how] }
  return running(from, { end, reportedAt: at, values: to > 0 ? 'applied' : 'late', ...fields })
}

function left (by: EndCause, from: number, to: number): Process {
  const process = ended('left', from, to)
  return { ...process, end: { ...process.end!, by } }
}

const requested = (from: number, to: number): Process => left('request', from, to)

function crashed (from: number, to: number): Process {
  const process = ended('lost', from, to)
  return { ...process, end: { ...process.end!, awaitedUntil: 1000 * to, reason: 'exit code 1' } }
}

function probed (state: Probe['state'], unreadyAt = -Infinity, recoveredAt = -Infinity, readyAt = recoveredAt): Fields {
  const reason = state === 'ready' ? {} : { reason: 'status 500' }
  const times = { unreadyAt: 1000 * unreadyAt, recoveredAt: 1000 * recoveredAt, readyAt: 1000 * readyAt }
  return { probe: { state, ...reason, ...times } }
}

const many = (number: number, make: () => Process | Process[] = running): Process[] => (
  Array.from({ length: number }, () => make()).flat())

/** Returns the processes of one place that end at these times. The last one runs. */
function chain (how: End['how'], ends: number[], fields: Fields = {}, first = -day): Process[] {
  const starts = [first, ...ends.map((at) => at + 0.5)]
  return starts.map((from, at) => at < ends.length ? ended(how, from, ends[at]!, fields) : running(from, fields))
}

function verdictAt (seconds: number, processes: Process[], rules: Partial<Rules> = {}, isRepeat = false) {
  const now = 1000 * seconds
  const reported = processes.map((each) => ({ ...each, reportedAt: Math.min(each.reportedAt, now) }))
  return judge({ now, writtenAt: 0, isRepeat, processes: reported, gaps: [] }, { bakeMs: 0, watchedMs: now, ...rules })
}

const bake = { bakeMs: 60_000 }
const rejected = { values: 'rejected', rejected: { revision: 2, reason: 'no' } } as const
const rejectedBefore = { values: 'doubt', wasUnwell: true, rejected: { revision: 2, reason: 'old' } } as const

test('counts the processes of each identity for themselves', async (t) => {
  const invented = many(100, () => running(-day, { owner: 'inventor' }))
  const lost = many(3, () => ended('lost', -day, 1, { owner: 'service' }))
  matches(t, verdictAt(70, [...invented, ...lost], bake), { result: 'bad', cause: 'lost' })
  const hosts = [running(-day, { owner: 'a' }), running(-day, { owner: 'b' }), ended('lost', -day, 1, { owner: 'c' })]
  matches(t, verdictAt(70, hosts, bake), { result: 'good' }, 'identities with one process count together')
  const deployed = many(3, () => [ended('left', -day, 5, { owner: 'old' }), running(6, { owner: 'new' })])
  matches(t, verdictAt(70, deployed, bake), { result: 'good' }, 'a deployment can change the identity')
})

test('names the instances that have left, and tolerates none if strict', async (t) => {
  const lost = ['web-3', 'web-9'].map((instance) => ended('lost', -day, 1, { instance, values: 'late' }))
  const processes = [...many(38), ...lost]
  matches(t, verdictAt(5, processes), { result: 'unknown', cause: 'absent' }, 'they may be reconnecting')
  matches(t, verdictAt(10, processes), { result: 'good', summary: '38 of 40 instances run with it; web-3 and web-9 have left' })
  matches(t, verdictAt(10, processes, { isStrict: true }), { result: 'bad', cause: 'lost' })
})

test('tolerates the loss of a quarter of a program, or of one of three', async (t) => {
  for (const [total, tolerated] of [[1, 0], [2, 0], [3, 1], [4, 1], [7, 1], [8, 2], [40, 10]] as const) {
    const losing = (lost: number) => [...many(total - lost), ...many(lost, () => ended('lost', -day, 1)), running(-day, { program: 'other' })]
    t.equal(verdictAt(70, losing(tolerated), bake).result, 'good', `${tolerated} of ${total}`)
    t.equal(verdictAt(30, losing(tolerated + 1), bake).result, 'unknown')
    matches(t, verdictAt(31, losing(tolerated + 1), bake), { result: 'bad', cause: 'lost', keepsWrite: false })
  }
})

test('waits for each process that is in touch, and for reports after the time', async (t) => {
  matches(t, verdictAt(100, [...many(39), running(-day, { values: 'late' })]), { result: 'unknown', cause: 'late' })
  t.equal(verdictAt(100, [...many(39), running(99, { values: 'late' })], bake).result, 'good', 'unless it is starting')
  t.equal(verdictAt(59, many(2), bake).cause, 'baking')
  t.equal(verdictAt(65, many(2, () => running(-day, { reportedAt: 59_000 })), bake).cause, 'baking')
})

for (const how of ['lost', 'left'] as const) {
  test(`finds a crash loop whose processes have ${how === 'left' ? 'said' : 'not said'} goodbye`, async (t) => {
    for (const fields of [{}, { instance: 'same' }]) {
      matches(t, verdictAt(17, chain(how, [5, 10.5, 16], fields), bake), { result: 'bad', cause: 'restarts' })
    }
    t.equal(verdictAt(60, chain(how, [45]), bake).cause, 'baking', 'a late crash needs a successor that lives longer')
    t.equal(verdictAt(106, chain(how, [45]), bake).result, 'good')
    t.equal(verdictAt(60, chain(how, [5, 11]), bake).result, 'good', 'a deployment and its rollback')
    t.equal(verdictAt(60, [ended(how, -day, 58), running(55)], bake).result, 'good', 'the successor has started first')
    const paused = [ended(how, -day, 5), ended(how, 6, 11), running(-day, { program: 'other' })]
    t.equal(verdictAt(60, paused, bake).result, 'bad', 'the supervisor pauses')
  })
}

test('compares recycled workers with their life before the write', async (t) => {
  const recycled = (...ends: number[]) => chain('left', [-35, -15, ...ends], {}, -55)
  const good = verdictAt(66, recycled(5, 25, 45, 65), bake)
  t.equal(good.result, 'good')
  t.equal(verdictAt(16, recycled(5, 8, 11, 14), bake).cause, 'restarts')
  const forgotten = chain('left', [25, 45, 65], {}, 5.5)
  matches(t, verdictAt(66, forgotten, { ...bake, habits: good.habits }), { result: 'good', running: 1 })
  const crashing = chain('lost', [25, 45, 65], {}, 5.5)
  t.equal(verdictAt(66, crashing, { ...bake, habits: good.habits }).cause, 'restarts', 'the goodbye is missing')
  const gone = [...recycled(5).slice(0, -1), running(-day, { program: 'other' })]
  t.equal(verdictAt(66, gone, bake).cause, 'vanished', 'the successors crash before their first report')
})

test('passes a scale-down and the end of a job, but no program that vanishes', async (t) => {
  const other = running(-day, { program: 'other' })
  t.equal(verdictAt(60, [running(), ...many(9, () => ended('left', -day, 5))], bake).result, 'good')
  t.equal(verdictAt(60, [other, ended('left', -10, 5)], bake).result, 'good')
  t.equal(verdictAt(60, [other, ...[10, 20, 30, 40].map((at) => ended('left', at, at + 1))], bake).result, 'good')
  t.equal(verdictAt(60, [other, ended('left', -480, -300), ended('left', -170, 10)], bake).result, 'good', 'a long job')
  t.equal(verdictAt(60, [other, ...many(2, () => ended('left', -10, 5))], bake).cause, 'vanished')
  t.equal(verdictAt(60, [other, ended('left', -day, 5)], bake).result, 'good', 'the age of a process does not matter')
  t.equal(verdictAt(60, [other, ...many(3, () => requested(-day, 5))], bake).result, 'good', 'a scale-down to zero')
  t.equal(verdictAt(60, [other, ended('left', -10, 5, { values: 'late' })], bake).cause, 'vanished')
  t.equal(verdictAt(60, [ended('left', -10, 5)], bake).cause, 'ended', 'no other program has confirmed it')
})

test('does not count processes that were unwell before the write', async (t) => {
  const crashing = chain('lost', [-7, -4, -1, 2, 5, 8, 11, 57], {}, -10)
  matches(t, verdictAt(60, [running(), ...crashing], bake), { result: 'good', ignored: { count: 1 } })
  matches(t, verdictAt(1, [running(), running(-day, rejectedBefore)]), { result: 'good', ignored: { count: 1 } })
  t.equal(verdictAt(1, [running(), running(-day, rejectedBefore)], { isStrict: true }).result, 'unknown')
  matches(t, verdictAt(1, [running(), running(-day, rejected)]), { result: 'bad', cause: 'rejected', keepsWrite: false })
})

test('keeps the write if the earlier values are known to be bad', async (t) => {
  matches(t, verdictAt(20, [running(-day, rejectedBefore)]), { result: 'unknown', keepsWrite: true })
  matches(t, verdictAt(1, [running(-day, { ...rejected, wasUnwell: true })]), { result: 'bad', keepsWrite: true })
  const repaired = many(3, () => running(-day, { wasUnwell: true }))
  matches(t, verdictAt(1, [...repaired, running(-day, { ...rejected, program: 'other' })]), { result: 'bad', keepsWrite: true })
  const others = many(4, () => running(-day, { ...rejected, program: 'other' }))
  matches(t, verdictAt(1, [...repaired, ...others]), { result: 'bad', keepsWrite: false }, 'it harms more')
  matches(t, verdictAt(1, [running(-day, rejectedBefore), running(-day, { ...rejected, program: 'other' })]), { keepsWrite: false })
  matches(t, verdictAt(30, [ended('lost', -day, -60)], { consumersMin: 1 }), { cause: 'too-few', keepsWrite: true })
})

test('fails a repeated command while a process rejects, but not for one that was replaced', async (t) => {
  const before = { ...rejected, wasUnwell: true }
  t.equal(verdictAt(0, [running(), running(-day, before)], {}, true).result, 'bad')
  t.equal(verdictAt(0, [ended('failed', -day, -20, before)], {}, true).result, 'bad')
  t.equal(verdictAt(0, [ended('failed', -day, -20, before), running(-10)], {}, true).result, 'good')
})

test('neither passes nor blames a write while processes are missing with a node', async (t) => {
  const missing = () => ended('missing', -day, -1)
  matches(t, verdictAt(10, [...many(39), missing()]), { cause: 'incomplete', isReturning: true })
  t.equal(verdictAt(40, [...many(39), missing()]).result, 'good')
  matches(t, verdictAt(300, [running(-day, { program: 'other' }), missing()]), { result: 'unknown', cause: 'incomplete', isReturning: false })
})

test('does not excuse a crash loop because of values that were taken back', async (t) => {
  const history = chain('lost', [-20, -14, -8, 5, 11, 17], {}, -25)
    .map((process) => (process.end?.at ?? 0) < 0 ? { ...process, isOutdated: true } : process)
  const other = running(-day, { program: 'other' })
  matches(t, verdictAt(18, [other, ...history], bake), { result: 'bad', keepsWrite: false })
  matches(t, verdictAt(18, [other, ...chain('lost', [-8, -2, 4, 10, 16], {}, -14)], bake, true), { result: 'bad' }, 'a repeated command')
})

test('keeps judging the others after one tenant has overridden the value', async (t) => {
  const overridden = running(-day, { program: 'other', values: 'superseded' })
  t.equal(verdictAt(10, [overridden], bake).cause, 'replaced')
  t.equal(verdictAt(10, [overridden, running()], bake).cause, 'baking')
  t.equal(verdictAt(60, [overridden, running()], bake).cause, 'replaced')
  matches(t, verdictAt(40, [overridden, ended('lost', -day, 5)], bake), { result: 'bad', keepsWrite: false })
})

test('passes a rolling update that has begun just before the write', async (t) => {
  t.equal(verdictAt(60, [ended('lost', -day, 5), running(-10)], bake).result, 'good')
  t.equal(verdictAt(60, [ended('lost', -20, 5), running(-10)], bake).result, 'bad', 'these two are siblings')
  const update = [ended('lost', -day, 1), ended('left', -day, 13), running(10)]
  t.equal(verdictAt(60, update, bake).cause, 'lost', 'its new process hides no crash')
})

test('waits for a start, and fails a process that is never ready with the values', async (t) => {
  const starting = running(-day, { instance: 'a', values: 'late', ...probed('starting') })
  matches(t, verdictAt(100, [...many(39), starting]), {
    result: 'unknown', cause: 'starting', summary: '39 of 40 instances run with it; a is starting',
  })
  const unready = { ...starting, ...probed('unready', 120) }
  matches(t, verdictAt(120, [running(), unready]), {
    result: 'bad', cause: 'unready', summary: '1 of 2 instances runs with it; a is not ready',
  })
  t.equal(verdictAt(120, [unready]).suspects.instances[0]!.problem, 'is not ready: status 500')
  t.equal(verdictAt(120, [...many(39), unready]).result, 'unknown', 'it has not confirmed')
})

test('fails instances that stay unready for 30 seconds, beyond a quarter', async (t) => {
  const unready = () => running(-day, probed('unready', 40))
  t.equal(verdictAt(69, many(2, unready), bake).result, 'unknown')
  matches(t, verdictAt(70, many(2, unready), bake), { result: 'bad', cause: 'unready', keepsWrite: false })
  t.equal(verdictAt(70, [...many(3), unready()], bake).result, 'good')
})

test('demands a minute of readiness after a recovery', async (t) => {
  const recovered = [running(-day, probed('ready', 40, 50))]
  t.equal(verdictAt(109, recovered, bake).cause, 'baking')
  t.equal(verdictAt(110, recovered, bake).result, 'good')
  t.equal(verdictAt(101, [running(-day, probed('unready', 100, 50))], bake).cause, 'unready', 'a relapse within this minute')
  t.equal(verdictAt(121, [running(-day, probed('unready', 120, 50))], bake).result, 'unknown')
})

test('counts the life of a successor from its readiness', async (t) => {
  const place = [ended('lost', -day, 20), running(21, probed('ready', -Infinity, -Infinity, 100))]
  t.equal(verdictAt(139, place, bake).cause, 'baking')
  t.equal(verdictAt(140, place, bake).result, 'good')
})

test('counts an instance that was unready before the write only if it recovers', async (t) => {
  const broken = running(-day, { wasUnwell: true, values: 'late', ...probed('unready', -100) })
  matches(t, verdictAt(60, [running(), broken], bake), { result: 'good', running: 1, ignored: { count: 1 } })
  matches(t, verdictAt(60, [broken], bake), { result: 'unknown', keepsWrite: true })
  t.equal(verdictAt(60, [running(), broken], bake, true).result, 'bad', 'a repeated command')
  const repaired = running(-day, { wasUnwell: true, ...probed('ready', -100, 5) })
  matches(t, verdictAt(60, [repaired], bake), { result: 'good', running: 1 })
})

test('tolerates one reported crash, but no second one and no empty place', async (t) => {
  t.equal(verdictAt(60, [crashed(-day, 20), running(21)], bake).cause, 'baking')
  t.equal(verdictAt(61, [crashed(-day, 20), running(21)], bake).result, 'good')
  const loop = verdictAt(11, [crashed(-day, 5), crashed(6, 10), running(10.5)], bake)
  matches(t, loop, { result: 'bad', cause: 'restarts', suspects: { instances: [{ problem: 'keeps crashing: exit code 1' }] } })
  t.equal(verdictAt(34, [running(), crashed(-day, 5)], bake).result, 'unknown')
  matches(t, verdictAt(35, [running(), crashed(-day, 5)], bake), {
    result: 'bad', suspects: { instances: [{ problem: 'has crashed: exit code 1' }] },
  })
})

test('fails a program that exits by itself and stays away, unless it did so before the write', async (t) => {
  t.equal(verdictAt(60, [running(), left('program', -day, 5)], bake).cause, 'vanished')
  t.equal(verdictAt(60, [running(-day, { program: 'other' }), left('program', -400, -380), left('program', -15, 5)], bake).result, 'good')
})

test('finds a crash loop whose ends were requested, as by a liveness probe', async (t) => {
  t.equal(verdictAt(95, [requested(-day, 30), requested(31, 61), requested(62, 92)], bake).cause, 'restarts')
})

test('never waits for a job, and counts its failure unless it was already failing', async (t) => {
  const job = { isJob: true }
  const [passed, failed] = [ended('left', -70, -60, job), ended('failed', 5, 10, { ...job, ...rejected })]
  const waiting = running(-10, { ...job, values: 'late' })
  matches(t, verdictAt(60, [running(), waiting, ended('lost', -20, 5, job)], { ...bake, isStrict: true }), { result: 'good', expected: 1 })
  matches(t, verdictAt(11, [running(), passed, failed]), { result: 'bad', cause: 'failed', keepsWrite: false })
  t.equal(verdictAt(30, [passed, failed, ended('left', 20, 25, job)]).result, 'good', 'a repetition has passed')
  t.equal(verdictAt(30, [failed, { ...requested(20, 25), ...job }]).result, 'bad', 'a stopped run has not passed')
  t.equal(verdictAt(30, [failed, ended('left', -5, 25, { ...job, values: 'late' })]).result, 'bad', 'nor has one without the values')
  const failedBefore = ended('failed', -40, -30, { ...job, rejected: { revision: 1, reason: 'no' } })
  t.equal(verdictAt(11, [passed, failedBefore, failed]).result, 'good')
})

test('tolerates no fault of a workload, which stands for many instances', async (t) => {
  const others = many(7)
  matches(t, verdictAt(60, [...others, running(-day, probed('unready', 10))]), { result: 'good' })
  const workload = running(-day, { isWorkload: true, ...probed('unready', 10) })
  matches(t, verdictAt(60, [...others, workload]), { result: 'bad', cause: 'unready' })
})

test('counts a blocked process as late, even after its confirmation', async (t) => {
  const probe = { ...probed('starting').probe!, reason: 'no quota', blocked: true }
  const starting = running(-day, { instance: 'a', values: 'late', ...probed('starting') })
  matches(t, verdictAt(600, [...many(8), starting, running(-day, { instance: 'b', probe })]), {
    result: 'unknown',
    cause: 'late',
    summary: '8 of 10 instances run with it; a is starting; b is blocked',
    suspects: { instances: [{ problem: 'is blocked: no quota' }, { instance: 'a' }] },
  })
})

test('lets no earlier crash loop excuse a new one', async (t) => {
  const recovered = [ended('lost', -320, -310), ended('lost', -309, -300), ...chain('lost', [1, 3, 5, 7], {}, -299)]
  matches(t, verdictAt(8, recovered), { result: 'bad', cause: 'restarts' })
})

test('does not mention an instance that was lost long before the write', async (t) => {
  t.strictSame([-600, -3000].map((at) => verdictAt(1, [running(), ended('lost', -day, at)]).ignored.count), [1, 0])
})

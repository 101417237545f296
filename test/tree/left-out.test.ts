/* The route and the messages about what is left out. left-out-jobs.test.ts has the real jobs. */
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { patientReader } from '../../cli/api/patient-reader.ts'
import { LeftOutWatch } from '../../cli/commands/data/notices/left-out-watch.ts'
import { summaryOf } from '../../cli/commands/data/notices/notice.ts'
import { hashOf, keyOf, present, type ItemName } from '../../formats/mark/item.ts'
import type { MarkEntry } from '../../formats/mark/state.ts'
import { matches } from '../support/matches.ts'
import { agreement, commit, env, hashed, pathOf, startMarkedTeam } from './marked-team.ts'

const { node, admin, create, write, leftOut, store, mark } = await startMarkedTeam(t)
const laterCommit = '1b2c3d4e5f60'
let count = 0

/** Creates a tenant with the children `a` and `b`. Each of the three has `env` with the value 1 in `K`. */
async function createTree (): Promise<[top: string, a: string, b: string]> {
  const top = `top${++count}`
  const tenants: [string, string, string] = [top, `${top}/a`, `${top}/b`]
  await write(...tenants.flatMap((tenant) => [
    { type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }, { ...env(tenant, 'K'), data: 1 },
  ]))
  return tenants
}

/** The entry of a write that has replaced 1 with 2. */
const undone: MarkEntry = [hashed(2), hashed(1), commit, 1]

t.jobs = 3

t.test('lets a waiting change win over its entry, until the cluster has its value', async (t) => {
  const [top, a, b] = await createTree()
  await mark(top, [[env(a, 'K'), [hashed(1)]], [env(b, 'K'), [hashed(1)]]], [[env(a, 'K'), [hashed(2), commit, 'frozen']]])
  await write({ ...env(b, 'K'), data: 5, ttlSeconds: 3600, keepPrevious: true })
  t.strictSame((await leftOut(top)).items, [{ ...env(a, 'K'), commit, reason: 'frozen' }], 'a temporary value does not count')
  await write({ ...env(a, 'K'), data: 2 }, { ...env(b, 'K'), data: 7 })
  t.strictSame((await leftOut(top)).items, [{ ...env(b, 'K'), reason: 'replaced' }])
  t.strictSame(await leftOut(top, '?descendants=false'), agreement)
})

t.test('shows a team only its own items, and the defaults that reach it', async (t) => {
  const [top, a, b] = await createTree()
  const secret = { tenant: top, collection: 'secret' }
  const sharing = { tenant: top, collection: 'env', shared: true }
  await write({ type: 'collection-update', ...sharing }, { ...env(top, 'DEFAULT'), data: 1 },
    { type: 'collection-create', ...secret }, { ...secret, key: 'S', data: 1 })
  const items = [env(top, 'K'), env(top, 'DEFAULT'), env(top, 'NEW'), { ...secret, key: 'S' }, secret, env(a, 'K'), env(b, 'K'), { tenant: `${a}b` }]
  const entries = items.map((item): [ItemName, MarkEntry] => [item, undone])
  const team = await create('team', { read: [a] })
  const seen = async (query: string) => (
    (await leftOut(a, query, team)).items.map(({ commit, reason, ...name }: any) => name))
  await mark(top, [...entries, [sharing, [hashOf(present)]]])
  t.strictSame(await seen(''), [env(a, 'K')])
  t.strictSame(await seen('?inherit=true'), [env(top, 'DEFAULT'), env(top, 'NEW'), env(a, 'K')])
  await mark(top, [...entries, [sharing, ['', hashOf(present), commit, 1]]])
  t.strictSame(await seen('?inherit=true'), [env(top, 'DEFAULT'), env(a, 'K'), sharing], 'a commit that ends the sharing can add secrets')
  t.equal((await node.get(`${pathOf(top)}/left-out`, team)).status, 403)
})

t.test('counts further keys and temporary values, for a team only those that reach it', async (t) => {
  const [top, a, b] = await createTree()
  const team = await create('wildcard', { read: ['*/a'] })
  const summaries = async (tenant: string, caller = team) => (await leftOut(tenant, '?inherit=true&summary=true', caller)).tenants
  t.strictSame(await summaries(a), [], 'without a mark')
  const secret = { tenant: top, collection: 'secret' }
  const flags = { tenant: a, collection: 'flags' }
  await write({ type: 'collection-update', tenant: top, collection: 'env', shared: true },
    { type: 'collection-create', ...secret }, { type: 'collection-create', ...flags })
  await mark(top, [[secret, [hashOf(present)]], ...[top, a, b].flatMap((tenant): Array<[ItemName, MarkEntry]> => [
    [{ tenant }, [hashOf(present)]], [{ tenant, collection: 'env' }, [hashOf(present)]], [env(tenant, 'K'), [hashed(1)]],
  ])])
  const equal = { inGit: true, addedCount: 0, temporaryCount: 0, rollingCount: 0, otherCollections: [] }
  const temporary = { data: 2, ttlSeconds: 3600, keepPrevious: true }
  await write({ ...secret, key: 'S', data: 1 }, { ...env(top, 'K'), ...temporary }, { ...env(b, 'ADDED'), data: 1 })
  t.strictSame(await summaries(a), [{ tenant: a, ...equal }], 'hidden and overridden keys do not count')

  await write({ ...env(top, 'DEFAULT'), data: 1 }, { ...env(a, 'K'), ...temporary }, { ...env(a, 'ADDED'), data: 1 },
    { ...flags, key: 'F', data: 1 }, { type: 'tenant-create', tenant: `${b}/locks` })
  const own = { tenant: a, ...equal, addedCount: 1, temporaryCount: 1, otherCollections: ['flags'] }
  t.strictSame(await summaries(a), [{ tenant: top, ...equal, addedCount: 1 }, own])
  t.strictSame((await leftOut(a, '?inherit=true&summary=true', team)).countedKeys, [
    { ...env(top, 'DEFAULT'), temporary: false }, { ...env(a, 'ADDED'), temporary: false }, { ...env(a, 'K'), temporary: true },
  ])
  t.strictSame(await summaries(top, admin), [
    { tenant: top, ...equal, addedCount: 2, temporaryCount: 1 }, own, { tenant: b, ...equal, addedCount: 1 },
    { tenant: `${b}/locks`, ...equal, inGit: false },
  ])
  t.strictSame(await leftOut(top), agreement)
  await store(a, 'AAAA')
  t.strictSame(await summaries(a), [], 'with a gap')
})

t.test('reports a gap instead of counts when the further keys exceed 64 MiB', async (t) => {
  const [top] = await createTree()
  await mark(top, [[{ tenant: top }, [hashOf(present)]], [{ tenant: top, collection: 'env' }, [hashOf(present)]],
    [env(top, 'K'), [hashed(1)]]])
  const data = 'x'.repeat(1_000_000)
  const summary = () => leftOut(top, '?descendants=false&summary=true')
  for (let at = 0; at < 67; at++) await write({ ...env(top, `LARGE${at}`), data })
  const below = await summary()
  t.strictSame([below.tenants[0].addedCount, below.gaps], [67, []])

  await write({ ...env(top, 'LAST'), data })
  const gaps = ['The marks or the values are too large to compare them all.']
  t.strictSame(await summary(), { ...agreement, tenants: [], countedKeys: [], gaps })
})

t.test('prefers the nearest mark, and ignores what it says about other tenants', async (t) => {
  const [top, a, b] = await createTree()
  await mark(top, [[env(a, 'K'), undone], [env(b, 'K'), undone]])
  await mark(a, [[env(a, 'K'), [hashed(1)]], [env(a, 'OWN'), [hashed(1), '', laterCommit, 1]], [env(b, 'K'), [hashed(1)]]])
  matches(t, await leftOut(top), { items: [env(b, 'K'), { ...env(a, 'OWN'), commit: laterCommit }], gaps: [/unknown format/] })
  t.strictSame((await leftOut(b)).gaps, [])
})

t.test('reports a gap for a mark that it cannot read, and still lists the other items', async (t) => {
  const [top, a] = await createTree()
  await mark(top, [[env(top, 'K'), undone]])
  const packed = (text: string | Buffer): string => gzipSync(text).toString('base64')
  const withEntry = (id: unknown, entry: unknown = undone, member = 'entries'): string => (
    packed(JSON.stringify({ format: 1, commits: [], entries: [], [member]: [[id, entry]] })))
  const id = keyOf(env(a, 'K'))
  const contents = {
    empty: '',
    'no gzip': 'AAAA',
    'no JSON': packed('{'),
    null: packed('null'),
    bomb: packed(Buffer.alloc(32 * 1024 * 1024, ' ')),
    'many values': withEntry(id, Array(300_000).fill('')),
    'many members': withEntry(id, ['x', Object.fromEntries(Array(10_001).fill(0).entries())]),
    'broken name': withEntry(`["${a}"`),
    'name of another type': withEntry(JSON.stringify([a, 'env', { toString: 1 }, null, false])),
    'name with a line break': withEntry(keyOf(env(a, 'A\nB'))),
    'key without a collection': withEntry(keyOf({ tenant: a, key: 'K' })),
    'text as a commit': withEntry(id, ['x', '', '<@channel>']),
    'object as a revision': withEntry(id, ['x', null, commit, { valueOf: 1, toString: 1 }]),
    'unknown cause': withEntry(id, ['x', commit, 'toString'], 'waiting'),
  }
  for (const [name, content] of Object.entries(contents)) {
    await store(a, content)
    matches(t, await leftOut(top), { items: [env(top, 'K')], gaps: [/too large, or has an unknown format/] }, name)
  }
})

t.test('limits the list and the unpacked size of all marks', async (t) => {
  const [top, a, b] = await createTree()
  const replaced = Array.from({ length: 1000 }, (_, at): [ItemName, MarkEntry] => [env(a, `K${at}`), ['x']])
  await mark(top, [...replaced, [env(b, 'K'), undone]])
  const { items, gaps } = await leftOut(top)
  t.strictSame([items.length, items.at(-1).reason, gaps], [1000, 'taken-back', ['The list ends after 1000 items.']])
  const padded = gzipSync('{"format":1,"commits":[],"entries":[]}'.padEnd(4 * 1024 * 1024)).toString('base64')
  for (const child of ['c', 'd', 'e', 'f']) await store(`${b}/${child}`, padded)
  matches(t, await leftOut(b), { items: [env(b, 'K')], gaps: [/too large to compare/] })
})

t.test('reports once, reminds daily, and never takes a gap for agreement', async (t) => {
  const [top, a, b] = await createTree()
  let readCount = 0
  const read = async (path: string): Promise<Buffer> => {
    readCount++
    return Buffer.from((await node.get(path, admin)).text)
  }
  const watched = { tenant: top, tenantId: top, inherits: false, read }
  let watch = new LeftOutWatch(watched)
  let now = 0
  const after = async (minutes: number): Promise<string[]> => {
    const summaries = []
    for await (const notice of watch.poll(now += minutes * 60_000)) summaries.push(summaryOf(notice))
    return summaries
  }
  const replaced: [ItemName, MarkEntry] = [env(top, 'K'), [hashed(5)]]
  await mark(top, [replaced])
  t.strictSame([await after(0), await after(0.1), readCount], [[], [], 1])
  await mark(top, [replaced, [env(a, 'K'), undone]], [[env(b, 'K'), [hashed(2), laterCommit, 'frozen']]])
  matches(t, await after(1), [/^Changes from Git are left out.*1b2c3d4e5f: waiting .*9fceb02d0a: taken/s])
  watch = new LeftOutWatch(watched, JSON.parse(JSON.stringify(watch.known)))
  t.strictSame(await after(23 * 60), [], 'a restart repeats nothing')
  matches(t, await after(60), [/^Changes from Git are still left out/])
  await store(top, 'AAAA')
  t.strictSame(await after(1), [])
  matches(t, await after(24 * 60), [/may still be left out .* The list is incomplete/])
  await mark(top, [replaced])
  t.strictSame(await after(1), [`Git and the cluster agree again in ${top}, apart from 1 change outside Git`])
  t.strictSame(await after(48 * 60), [])
})

t.test('reports nothing if the node lacks the route, or while a correction rolls out', async (t) => {
  const known = { parts: ['a'], toldAt: 0 }
  const patient = patientReader(node.url)
  const missing = (): Promise<Buffer> => patient('/no-such-route')
  await t.rejects(missing(), { code: 'ROUTE_NOT_FOUND' })
  for (const read of [missing, async () => Buffer.from(JSON.stringify({ ...agreement, rollingCount: 1 }))]) {
    const watch = new LeftOutWatch({ tenant: 'acme', tenantId: '1', inherits: false, read }, known)
    t.strictSame([(await watch.poll(1).next()).done, watch.known], [true, known])
  }
})

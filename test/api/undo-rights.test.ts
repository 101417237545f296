import assert from 'node:assert/strict'
import t from 'tap'
import { commandsOf } from '../app/command.ts'
import type { Credentials } from '../auth/secured.ts'
import { put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, ann, bob, create, write, propose, valueOf, until } = await startTeam(t)
const undo = async (revision: number, body = {}, caller = ann) => (
  await node.post(`/changes/${revision}/undo`, body, caller)).body
const approve = async (id: number): Promise<number> => (await node.post(`/proposals/${id}/approve`, {}, bob)).body.revision
const approved = async (...changes: object[]): Promise<number> => await approve(await propose(changes))
const sharing = (tenant: string, shared: boolean): object => ({ type: 'collection-update', tenant, collection: 'env', shared })
const place = (tenant: string): object[] => (
  [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }])
const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
const run = (caller: Credentials, ...words: string[]) => (
  commandsOf(t, node)(...words, '--token', caller.authorization.replace('Bearer ', '')))

let families = 0

/** Creates a tenant that shares the key `DB` with its children `web` and `api`. */
async function family (): Promise<{ top: string, web: string, api: string }> {
  const top = `acme/family${++families}`
  const [web, api] = [`${top}/web`, `${top}/api`]
  await write(...[top, web, api].flatMap(place), sharing(top, true), put('DB', 'main', top))
  return { top, web, api }
}

/** Each case returns the write to undo, and the reason that its undo needs a second person. */
const newStates: Record<string, (names: Awaited<ReturnType<typeof family>>) => Promise<[number, object]>> = {
  async 'uncovers a newer inherited value' ({ top, web }) {
    const revision = await approved(put('DB', 'main', web))
    await write(put('DB', 'test', top))
    return [revision, { type: 'value', tenant: web, collection: 'env', key: 'DB' }]
  },
  async 'reaches a child that had an override' ({ top, web }) {
    await write(put('DB', 'own', web))
    const revision = await approved(put('DB', 'test', top))
    await write({ type: 'delete', tenant: web, collection: 'env', key: 'DB' })
    return [revision, { type: 'value', tenant: web, key: 'DB' }]
  },
  async 'reveals a later key to future children' ({ web }) {
    await write(sharing(web, true))
    const revision = await approved(sharing(web, false))
    await write(put('PASSWORD', 1, web))
    return [revision, { type: 'value', tenant: web, key: 'PASSWORD' }]
  },
  async 'hides a later key' ({ web }) {
    const revision = await approved(sharing(web, true))
    await write(put('BROKER', 1, web))
    return [revision, { type: 'later-key', tenant: web, key: 'BROKER' }]
  },
  async 'deletes a tenant that inherits a later value' ({ top }) {
    const revision = await approved(...place(`${top}/new`))
    await write(put('LATER', 1, top))
    return [revision, { type: 'in-use', tenant: `${top}/new` }]
  },
  async 'deletes a tenant with a later event' ({ top }) {
    const revision = await approved(...place(`${top}/new`))
    await node.post('/changes', { tenant: `${top}/new`, data: 'deployed' }, admin)
    return [revision, { type: 'in-use', tenant: `${top}/new` }]
  },
  async 'deletes a tenant with a consumer' ({ top }) {
    const revision = await approved(...place(`${top}/new`))
    await node.post(`${pathOf(`${top}/new`)}/consumers`, { name: 'web', revision, intervalSeconds: 600 }, admin)
    return [revision, { type: 'in-use', tenant: `${top}/new` }]
  },
  async 'deletes a collection that has had later keys' ({ web }) {
    const locks = { tenant: web, collection: 'locks' }
    const revision = await approved({ type: 'collection-create', ...locks })
    for (const change of [{ data: 1 }, { type: 'delete' }]) await write({ ...locks, key: 'job', ...change })
    return [revision, { type: 'in-use', ...locks }]
  },
  async 'reaches a child whose history is trimmed' ({ top, web }) {
    const override = await write(put('DB', 'own', web))
    const revision = await approved(put('DB', 'test', top))
    const deletion = await write({ type: 'delete', tenant: web, collection: 'env', key: 'DB' })
    await node.app.raft.propose({ kind: 'trim-tenants', revisions: [override, deletion] })
    return [revision, { type: 'unknown' }]
  },
  async 'restores a tenant that would inherit a later value' ({ top, web }) {
    const revision = await approved({ type: 'collection-delete', tenant: web, collection: 'env' }, { type: 'tenant-delete', tenant: web })
    await write(put('LATER', 1, top))
    return [revision, { type: 'inheritance', tenant: web }]
  },
}

for (const [name, prepare] of Object.entries(newStates)) {
  t.test(`needs a second person for an undo that ${name}`, async (t) => {
    const [revision, newState] = await prepare(await family())
    const refusal = await undo(revision)
    matches(t, refusal, { code: 'FORBIDDEN', mayPropose: true, undo: { newState } })
    t.match(refusal.detail, /more than a return to earlier values.*--propose/)
    matches(t, await undo(revision, { dryRun: true }, admin), { newState })
    matches(t, await undo(revision, { propose: true }), { needsApproval: true })
  })
}

t.test('advises --propose for the undo itself on the command line', async (t) => {
  const { stderr } = await run(ann, 'undo', `${await write(put('DIRECT', 1))}`)
  t.match(stderr, /Propose the undo: add --propose to the command, or the field propose to the request\.\n$/)
})

t.test('lets one person undo approved writes in reverse order', async (t) => {
  const { top, web } = await family()
  const schema = (title: string): object => ({ type: 'collection-update', tenant: web, collection: 'env', pattern: '*', schema: { title } })
  const revisions = [await approved(...place(`${top}/new`), put('DB', 'new', `${top}/new`))]
  for (const number of [1, 2, 3]) {
    revisions.push(await approved(put('DB', number, web), sharing(web, number !== 2), schema(`${number}`)))
  }
  for (const revision of revisions.toReversed()) assert.ok((await undo(revision)).changes?.length > 1, `${revision}`)
  t.equal(await valueOf(web, 'DB'), 'main')
  t.equal(node.app.database.catalog.tenantByName(`${top}/new`), null)
})

t.test('undoes a part of a write, and ends its proposal with the last part', async (t) => {
  const { web, api } = await family()
  const team = await create('web', { read: [web], propose: [web] })
  const id = await propose([put('DB', 'a', web), put('DB', 'b', api)])
  const revision = await approve(id)
  const refusal = await run(team, 'undo', `${revision}`)
  matches(t, refusal, { code: 1, stdout: '' })
  t.notOk(refusal.stderr.includes(api))
  t.match(refusal.stderr, 'because it is in a tenant that this caller cannot read. Ask a person who')
  const hint = /run: changewell (.*)\n$/.exec(refusal.stderr)![1]!
  t.equal(hint, `undo ${revision} --tenant ${web}`)
  matches(t, await run(team, ...hint.split(' ')), {
    code: 0,
    stdout: `- ${web}/env/DB\n    inherits again from ${web.slice(0, -4)}\n    "a" → "main"\n` +
      `The part of the write in ${web} was undone at revision ${revision + 1} with 1 change. To undo this, run: changewell undo ${revision + 1}\n`,
    stderr: /has also changed other tenants/,
  })
  matches(t, (await undo(revision, { tenant: web }, team)), { undone: { tenants: [web], isPart: true }, changes: [] })
  matches(t, await undo(revision, { tenant: api }, team), { code: 'FORBIDDEN', role: 'read' })
  t.equal((await node.get(`/proposals/${id}`, admin)).body.state, 'applied')
  matches(t, (await undo(revision, { dryRun: true })).changes, [{ tenant: api, inherited: 'main' }], 'the rest')
  await undo(revision, { tenant: api })
  await until(id, 'undone')
})

t.test('keeps the new tenant of a team that cannot write its parent', async (t) => {
  const { top, api } = await family()
  const tenant = `${top}/new`
  const revision = await write(...place(tenant), put('A', 1, tenant), put('A', 1, api))
  const team = await create('new', { read: [tenant], write: [tenant] })
  matches(t, await undo(revision, { tenant }, team), {
    changes: [{ type: 'delete' }, { type: 'collection-delete' }], notes: [{ type: 'kept', tenant }],
  })
  matches(t, (await undo(revision, {}, admin)).changes, [{ type: 'delete', tenant: api }, { type: 'tenant-delete', tenant }])
})

t.test('names the ancestor of a change only if the caller inherits it', async (t) => {
  const { top, web } = await family()
  const team = await create('heir', { read: [web], write: [web] })
  const shared = await undo(await write(put('DB', 'test', top)), {}, team)
  matches(t, shared, { code: 'FORBIDDEN', undo: { ancestor: top, parts: undefined } })
  t.match(shared.detail, /override the values in your own tenant, with --emergency/)
  await write(sharing(top, false))
  const revision = await write(put('DB', 'private', top))
  t.strictSame((await undo(revision, {}, team)).undo, { revision })
  matches(t, await undo(revision, { tenant: web }, team), { code: 'INVALID_FIELD', field: '/tenant' })
})

t.test('advises commands after a conflict that a person without write can run', async (t) => {
  const { web } = await family()
  const revision = await approved(put('-k', 1, web))
  await write(put('-k', 2, web))
  const { stderr } = await run(ann, 'undo', `${revision}`)
  t.strictSame([...stderr.matchAll(/run: changewell (.*)/g)].map(([, command]) => command), [
    `undo ${revision + 1} --propose`, `revert --at ${revision - 1} --propose -- ${web}/env -k`,
  ])
})

t.test('lets only a return pass a protection or a freeze', async (t) => {
  const { top, web } = await family()
  const pinned = await write(put('DB', 'main', web))
  await write(put('DB', 'test', top))
  const [first, second] = [await approved(put('A', 1, web)), await write(put('B', 1, web))]
  await node.put(`${pathOf(web)}/protection`, { stages: [{ ring: '5%', seconds: 600 }] }, admin)
  const undone = await undo(first, { rollout: true })
  matches(t, undone, { changes: [{ key: 'A' }] })
  matches(t, await undo(undone.revision, {}, admin), { code: 'STAGES_REQUIRED' }, 'the undo of the undo')
  matches(t, await undo(pinned, {}, admin), { code: 'STAGES_REQUIRED' })
  await node.put(`${pathOf(web)}/freeze`, { reason: 'Incident' }, admin)
  matches(t, await undo(pinned, {}, admin), { code: 'TENANT_FROZEN' })
  matches(t, await undo(second, {}, admin), { changes: [{ key: 'B' }] })
  matches(t, await run(admin, 'undo', `${pinned}`, '--emergency', 'Wrong database'), { code: 0 })
  t.equal(await valueOf(web, 'DB'), 'test')
})

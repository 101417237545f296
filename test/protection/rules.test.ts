import assert from 'node:assert/strict'
import { join } from 'node:path'
import t from 'tap'
import { splitAddress } from '../../discovery/address.ts'
import { parseStages } from '../../model/stage-notation.ts'
import { run } from '../app/command.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'
import { startNode, type RequestHeaders } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const team = await startTeam(t)
const { node, admin, ann, bob } = team
await waitFor(() => node.app.database.clusterVersion >= 5, 'cluster version 5')

const stages = [{ ring: '5%', seconds: 600 }, { ring: '25%', seconds: 1800 }]
const pathOf = (tenant: string) => `/tenants/${encodeURIComponent(tenant)}`
const send = (changes: object[], more = {}, headers: RequestHeaders = admin) => node.post('/imports', { changes, ...more }, headers)
const codeOf = async (changes: object[], more = {}, headers: RequestHeaders = admin) => (
  await send(changes, more, headers)).body.code ?? 'written'
const remove = (key: string, tenant: string) => ({ type: 'delete', tenant, collection: 'env', key })
const sharing = (tenant: string, shared: boolean) => ({ type: 'collection-update', tenant, collection: 'env', shared })
const environment = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: admin.authorization.slice('Bearer '.length) }

let count = 0

/** Creates a company that shares `A`, and whose production has one service. */
async function company () {
  const top = `acme/c${++count}`
  const [prod, web] = [`${top}/prod`, `${top}/prod/web`]
  await team.write(...[top, prod, web].flatMap((tenant) => [
    { type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' },
  ]), sharing(top, true), sharing(prod, true), put('A', 1, top))
  return { top, prod, web }
}

async function protect (tenant: string, body: object = { stages }): Promise<void> {
  const response = await node.put(`${pathOf(tenant)}/protection`, body, admin)
  assert.equal(response.status, 200, response.text)
}

const freeze = (tenant: string, caller = bob) => node.put(`${pathOf(tenant)}/freeze`, { reason: 'Incident 212' }, caller)
const unfreeze = (tenant: string, caller = bob) => node.delete(`${pathOf(tenant)}/freeze`, caller)

t.test('lets a write pass that changes no protected value', async (t) => {
  const { top, prod } = await company()
  await team.write(put('B', 1, top), put('B', 2, prod), put('C', 1, top), { ...put('C', 2, prod), ttlSeconds: 600 })
  await protect(prod)
  t.equal(await codeOf([put('B', 3, top)]), 'written', 'hidden by an override')
  t.equal(await codeOf([put('A', 1, top)]), 'written', 'the same value')
  t.equal(await codeOf([put('C', 3, top)]), 'STAGES_REQUIRED', 'the override ends')
  t.equal(await codeOf([put('B', 4, top), remove('B', prod)]), 'STAGES_REQUIRED')
  const tenant = `${prod}/new`
  const creation = [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }]
  t.equal(await codeOf([...creation, put('A', 5, tenant)]), 'written', 'a new service')
  t.equal(await codeOf([put('A', 6, tenant)]), 'STAGES_REQUIRED', 'which is then protected')
})

t.test('guards the readers without inheritance, which gain or lose an override with the inherited value', async (t) => {
  const { top, prod, web } = await company()
  await team.write(put('B', 1, top), put('B', 1, web))
  await protect(prod)
  t.equal(await codeOf([put('A', 1, web)]), 'STAGES_REQUIRED')
  t.equal(await codeOf([remove('B', web)]), 'STAGES_REQUIRED')
  await freeze(web)
  t.equal(await codeOf([remove('B', web)], { rollout: true }), 'TENANT_FROZEN')
})

t.test('keeps the rules of cluster version 4 until all nodes have the later ones', async (t) => {
  const { node, admin, write } = await startTeam(t, { clusterVersionMax: 4 })
  await waitFor(() => node.app.database.clusterVersion === 4, 'cluster version 4')
  await write({ type: 'collection-create', tenant: 'acme', collection: 'env' }, sharing('acme', true), put('A', 1, 'acme'))
  await node.put(`${pathOf(production)}/protection`, { stages }, admin)
  for (const change of [put('A', 1), remove('A', production)]) {
    t.equal((await node.post('/imports', { changes: [change] }, admin)).status, 200)
  }
})

t.test('does not confirm a guessed value to a caller who cannot read it', async (t) => {
  const { prod, web } = await company()
  await team.write(put('A', 1, web))
  await protect(prod)
  t.equal(await codeOf([put('A', 1, web)]), 'written')
  const writer = await team.create('blind', { write: [web] })
  t.equal(await codeOf([put('A', 1, web)], {}, writer), 'STAGES_REQUIRED')
})

t.test('applies the nearest protection', async (t) => {
  const { top, prod, web } = await company()
  await protect(prod)
  await protect(web, { stages: [] })
  t.equal(await codeOf([put('A', 2, web)]), 'written')
  matches(t, (await send([put('A', 3, top)])).body, { code: 'STAGES_REQUIRED', tenant: prod, stages, canStage: true })
  t.strictSame((await node.delete(`${pathOf(web)}/protection`, admin)).body, { wasProtected: true })
  t.equal(await codeOf([put('A', 4, web)]), 'STAGES_REQUIRED')
})

t.test('keeps the protection through a rename, and for a new tenant after a deletion', async (t) => {
  const { top, prod } = await company()
  const emergency = { ...admin, 'changewell-emergency': 'test' }
  await protect(prod)
  matches(t, (await node.put(pathOf(prod), { name: `${top}/live` }, admin)).body, { code: 'STAGES_REQUIRED', canStage: false })
  await node.put(pathOf(prod), { name: `${top}/live` }, emergency)
  matches(t, (await send([put('A', 2, top)])).body, { code: 'STAGES_REQUIRED', tenant: `${top}/live` })
  await node.put(pathOf(`${top}/live`), { name: prod }, emergency)
  await node.delete(`${pathOf(prod)}?recursive=true`, emergency)
  t.equal(await codeOf([put('A', 2, top)]), 'written')
  await team.write({ type: 'tenant-create', tenant: prod })
  t.equal(await codeOf([put('A', 3, top)]), 'STAGES_REQUIRED')
  await node.put(pathOf(prod), { name: `${top}/next` }, emergency)
  matches(t, (await send([put('A', 3, top)])).body, { code: 'STAGES_REQUIRED', tenant: `${top}/next` })
})

t.test('gives a renamed and deleted tenant its protection and its freeze back', async (t) => {
  const [{ top, prod, web }, other] = [await company(), await company()]
  const emergency = { ...admin, 'changewell-emergency': 'test' }
  const live = `${top}/live`
  await protect(web)
  await freeze(prod)
  await node.put(pathOf(prod), { name: live }, emergency)
  const { revision } = (await node.delete(`${pathOf(live)}?recursive=true`, emergency)).body
  await freeze(other.prod)
  await team.write(...[prod, web].map((tenant) => ({ type: 'tenant-create', tenant })))
  t.equal(await codeOf([put('A', 2, web)]), 'written', 'a new tenant with the earlier name')
  t.equal((await node.post(`/changes/${revision}/undo`, {}, admin)).status, 200)
  matches(t, (await send([put('A', 2, `${live}/web`)])).body, { code: 'TENANT_FROZEN', tenant: live })
  await unfreeze(live)
  matches(t, (await send([put('A', 2, `${live}/web`)])).body, { code: 'STAGES_REQUIRED', tenant: `${live}/web` })
})

t.test('returns a protection to its restored tenant after another one has taken it along', async (t) => {
  const [{ web }, other] = [await company(), await company()]
  const emergency = { ...admin, 'changewell-emergency': 'test' }
  await protect(web)
  await freeze(web)
  const { revision } = (await node.delete(`${pathOf(web)}?recursive=true`, emergency)).body
  await team.write({ type: 'tenant-create', tenant: web })
  await freeze(other.web)
  await node.delete(`${pathOf(other.web)}?recursive=true`, emergency)
  await node.put(pathOf(web), { name: `${web}-new` }, emergency)
  t.equal((await node.post(`/changes/${revision}/undo`, {}, admin)).status, 200)
  const { protections, freezes } = (await node.get('/protections', admin)).body
  const guarded = [...protections, ...freezes].map(({ tenant }) => tenant).filter((tenant) => tenant.startsWith(web))
  t.strictSame(guarded, [web, web])
})

t.test('moves the protection of a deleted tenant when its parent is renamed', async (t) => {
  const { top, prod, web } = await company()
  await protect(web)
  const { revision } = (await node.delete(`${pathOf(web)}?recursive=true`, { ...admin, 'changewell-emergency': 'test' })).body
  t.equal((await node.put(pathOf(prod), { name: `${top}/live` }, admin)).status, 200)
  t.equal((await node.post(`/changes/${revision}/undo`, {}, admin)).status, 200)
  matches(t, (await send([put('A', 2, top)])).body, { code: 'STAGES_REQUIRED', tenant: `${top}/live/web` })
})

t.test('keeps the protection of a deleted tenant when another tenant with the name of its parent is renamed', async (t) => {
  const { top, prod, web } = await company()
  const emergency = { ...admin, 'changewell-emergency': 'test' }
  const deleteTenant = async (tenant: string) => (await node.delete(`${pathOf(tenant)}?recursive=true`, emergency)).body.revision
  const undo = async (revision: number) => t.equal((await node.post(`/changes/${revision}/undo`, {}, admin)).status, 200)
  await protect(web)
  const ofParent = await deleteTenant(prod)
  await team.write({ type: 'tenant-create', tenant: prod })
  t.equal((await node.put(pathOf(prod), { name: `${top}/mistake` }, admin)).status, 200)
  await undo(ofParent)
  matches(t, (await send([put('A', 2, top)])).body, { code: 'STAGES_REQUIRED', tenant: web })
  // The restored parent has a new id.
  const ofChild = await deleteTenant(web)
  t.equal((await node.put(pathOf(prod), { name: `${top}/live` }, admin)).status, 200)
  await undo(ofChild)
  matches(t, (await send([put('A', 2, top)])).body, { code: 'STAGES_REQUIRED', tenant: `${top}/live/web` })
})

t.test('lists the freeze of a deleted tenant until it is ended', async (t) => {
  const { web } = await company()
  const frozen = async () => (await node.get('/protections', admin)).body.freezes.some(({ tenant }: any) => tenant === web)
  await freeze(web)
  await node.delete(`${pathOf(web)}?recursive=true`, { ...admin, 'changewell-emergency': 'test' })
  t.equal(await frozen(), true)
  t.match((await run(t, ['protect', web], environment)).stdout, /\tfrozen\t.*Incident 212 \(the tenant is deleted\)\n/)
  t.strictSame((await unfreeze(web)).body, { wasFrozen: true, remaining: [] })
  t.equal(await frozen(), false)
  t.equal((await unfreeze(web)).body.code, 'TENANT_NOT_FOUND')
})

t.test('stores the name that a protected tenant has got in cluster version 4', async (t) => {
  const dataDir = join(tempDir(t), 'data')
  const emergency = { 'changewell-emergency': 'test' }
  const earlier = await startNode(t, { dataDir, clusterVersionMax: 4 })
  await waitFor(() => earlier.app.database.clusterVersion === 4, 'cluster version 4')
  await earlier.post('/tenants', { name: 'prod' })
  await earlier.put('/tenants/prod/protection', { stages })
  await earlier.put('/tenants/prod', { name: 'live' }, emergency)
  await earlier.app.close()
  const later = await startNode(t, { dataDir })
  // Only a node that has started completely raises the version.
  const peer = splitAddress(await later.app.raft.listen('127.0.0.1', 0))
  await later.app.raft.announce({ peer, api: splitAddress(new URL(later.url).host) })
  await waitFor(() => later.app.database.clusterVersion >= 5, 'cluster version 5')
  await later.delete('/tenants/live', emergency)
  matches(t, (await later.get('/protections')).body.protections, [{ tenant: 'live' }])
})

t.test('needs no stages for locks and expiry, also in a freeze', async (t) => {
  const { prod, web } = await company()
  const { id: lease } = (await node.post('/leases', { ttlSeconds: 600 }, admin)).body
  await team.write({ ...put('T', 1, web), ttlSeconds: 2 }, { ...put('L', 1, web), lease })
  await protect(prod)
  await freeze(prod)
  t.equal(await codeOf([{ ...put(`deploy/${lease}`, 1, web), lease }]), 'written')
  t.equal(await codeOf([remove(`deploy/${lease}`, web)]), 'written')
  t.equal(await codeOf([{ ...put('M', 1, web), lease }]), 'TENANT_FROZEN')
  t.equal((await node.delete(`/leases/${lease}`, admin)).status, 200)
  await waitFor(async () => await team.valueOf(web, 'T') === undefined, 'the expiry')
  t.equal(await team.valueOf(web, 'L'), undefined)
})

t.test('refuses stages that are less careful than the protection', async (t) => {
  const { prod, web } = await company()
  await team.write({ type: 'tenant-create', tenant: `${web}/5%`, ring: true })
  await protect(prod)
  const resultOf = async (...own: object[]) => (await send([put('A', 2, prod)], { stages: own, dryRun: true })).body
  matches(t, await resultOf({ ring: '100%', seconds: 0 }), { code: 'STAGES_REQUIRED', hasOtherStages: true })
  matches(t, await resultOf({ ring: '1%', seconds: 600 }, { ring: '25%', seconds: 60 }), { code: 'STAGES_REQUIRED' })
  matches(t, await resultOf(...stages), { code: 'STAGES_REQUIRED' }, 'a ring named 5%')
  matches(t, await resultOf({ ring: '2%', seconds: 1800 }), { staging: { stages: [{ percent: 2 }] } })
  matches(t, (await send([put('A', 2, prod)], { rollout: true, dryRun: true })).body, {
    staging: { stages: [{ percent: 5, source: 'protection' }, { percent: 25 }] },
  })
})

t.test('refuses a stage that gives the values to more instances before those of the protection', async (t) => {
  const { prod } = await company()
  await team.write(...['canary', 'eu'].map((name) => ({ type: 'tenant-create', tenant: `${prod}/${name}`, ring: true })))
  const codeFor = (notation: string) => codeOf([put('A', 2, prod)], { stages: parseStages(notation), dryRun: true })
  await protect(prod, { stages: parseStages('canary:10m,25%:10m') })
  for (const own of ['100%:0s,canary:10m', '1%:10m,canary:10m', 'eu:0s,canary:10m,25%:10m', 'canary:10m,eu:0s,25%:10m']) {
    t.equal(await codeFor(own), 'STAGES_REQUIRED', own)
  }
  for (const own of ['canary:10m,25%:10m,eu:0s', 'canary:1h,1%:0s,20%:10m,100%:0s']) t.equal(await codeFor(own), 'written', own)
})

t.test('refuses at the start a revert that deletes a collection whose key a temporary value hides', async (t) => {
  const { top, prod, web } = await company()
  const collection = 'extra'
  const create = (tenant: string) => ({ type: 'collection-create', tenant, collection })
  const revision = await team.write(create(web), { ...put('A', 5, web), collection, ttlSeconds: 600 })
  await team.write(create(top), { ...sharing(top, true), collection }, { ...put('A', 1, top), collection })
  await protect(prod)
  const { body } = await node.post(`${pathOf(top)}/revert`, { revision, rollout: true, dryRun: true }, admin)
  matches(t, body, { code: 'STAGES_REQUIRED', temporaryValue: { tenant: web, collection, key: 'A' } })
})

t.test('refuses a rollout that uncovers or shares a temporary value, after which an untried one returns', async (t) => {
  const { top, prod } = await company()
  const temporary = { ...put('A', 5, top), ttlSeconds: 600, keepPrevious: true }
  const holderFor = async (change: object) => (
    await send([change], { rollout: true, dryRun: true })).body.temporaryValue?.tenant
  await team.write(put('A', 5, prod), temporary)
  await protect(prod)
  t.equal(await holderFor(remove('A', prod)), top)
  t.equal(await holderFor(put('A', 6, prod)), undefined)
  const other = await company()
  await team.write(sharing(other.top, false), { ...temporary, tenant: other.top })
  await protect(other.top)
  t.equal(await holderFor(sharing(other.top, true)), other.top)
})

t.test('refuses a rollout of a value that would arrive when a temporary one ends', async (t) => {
  const { top, prod, web } = await company()
  const temporary = (key: string, data: number, tenant: string, more = {}) => (
    { ...put(key, data, tenant), ttlSeconds: 600, ...more })
  await team.write(temporary('A', 5, web), put('B', 1, prod), put('KEPT', 1, web), temporary('KEPT', 2, web, { keepPrevious: true }))
  await protect(prod)
  const hiddenBy = async (...changes: object[]) => {
    const { body } = await send(changes, { rollout: true, dryRun: true })
    assert.ok(body.code === 'STAGES_REQUIRED' || body.staging !== undefined, JSON.stringify(body))
    return body.temporaryValue && `${body.temporaryValue.tenant} ${body.temporaryValue.key}`
  }
  t.equal(await hiddenBy(put('A', 2, top)), `${web} A`, 'a default')
  t.equal(await hiddenBy(remove('A', top)), `${web} A`, 'its deletion')
  t.equal(await hiddenBy(temporary('A', 2, prod)), `${web} A`, 'a temporary default')
  t.equal(await hiddenBy(sharing(top, false)), `${web} A`, 'the end of sharing')
  t.equal(await hiddenBy(put('B', 9, prod), temporary('B', 1, prod, { keepPrevious: true })), `${prod} B`, 'a new previous value')
  t.equal(await hiddenBy(remove('B', prod), temporary('B', 1, prod)), `${prod} B`, 'a deletion before a TTL')
  t.equal(await hiddenBy(put('B', 9, prod), temporary('B', 1, web)), `${web} B`, 'a new override')
  t.equal(await hiddenBy(put('A', 5, top)), undefined, 'the value of the override')
  t.equal(await hiddenBy(put('A', 2, top), remove('A', web)), undefined, 'with the end of the override')
  t.equal(await hiddenBy(put('A', 2, top), put('A', 5, web)), undefined, 'with a permanent override')
  t.equal(await hiddenBy(put('KEPT', 3, prod)), undefined, 'a permanent override returns')
  const { code, stderr } = await run(t, ['put', `${top}/env`, 'A', '2'], environment)
  t.equal(code, 1)
  t.match(stderr, `A has a temporary value in ${web}/env. Nothing was written.`)
})

t.test('refuses an undo whose temporary value would uncover a new default', async (t) => {
  const { top, prod } = await company()
  await team.write({ ...put('A', 5, prod), ttlSeconds: 600 })
  const { revision } = (await send([put('A', 5, prod)])).body
  await protect(prod)
  const undo = async () => (await node.post(`/changes/${revision}/undo`, { dryRun: true }, admin)).body
  matches(t, await undo(), { changes: [{ key: 'A', ttlSeconds: 600 }] })
  t.equal(await codeOf([put('A', 2, top)]), 'written')
  matches(t, await undo(), { code: 'STAGES_REQUIRED', canStage: false })
})

t.test('refuses a rollout whose TTL would delete a permanent value without a stage', async (t) => {
  const { top, prod } = await company()
  await protect(prod)
  const resultOf = async (key: string, more = {}) => (
    await send([{ ...put(key, 1, top), ttlSeconds: 5, ...more }], { rollout: true, dryRun: true })).body
  matches(t, await resultOf('A'), { code: 'STAGES_REQUIRED', canStage: false })
  matches(t, await resultOf('A', { keepPrevious: true }), { staging: { stages } })
  matches(t, await resultOf('NEW'), { staging: { stages } })
})

t.test('writes directly if a request for a rollout reaches no protection', async (t) => {
  t.equal((await send([put('A', 1, 'acme/staging')], { rollout: true })).status, 200)
})

t.test('gives a proposal the stages, and outdates one from before the protection', async (t) => {
  const { top, prod } = await company()
  const earlier = await team.propose([put('A', 2, top)])
  await protect(prod)
  const { body } = await node.post(`/proposals/${earlier}/approve`, {}, bob)
  t.equal(body.code, 'PROPOSAL_OUTDATED')
  t.match(body.detail, /is protected, so this change needs the stages 5%:10m,25%:30m/)
  for (const more of [{}, { stages: [] }]) {
    matches(t, (await send([put('A', 3, top)], { propose: true, dryRun: true, ...more }, ann)).body, { staging: { stages } })
  }
  matches(t, (await node.post(`/proposals/${earlier}/renew`, {}, ann)).body, { stages })
})

t.test('gives default stages to the proposals that reach a tenant, and refuses nothing', async (t) => {
  const { top, prod, web } = await company()
  await node.put('/cluster/settings', { defaultStages: [{ tenant: prod, stages }] }, admin)
  for (const tenant of [top, prod, web]) {
    const { body } = await send([put('A', 2, tenant)], { propose: true, dryRun: true }, ann)
    matches(t, body, { staging: { stages: stages.map((stage) => ({ ...stage, source: 'default' })) } }, tenant)
  }
  t.equal(await codeOf([put('A', 2, web)]), 'written')
})

t.test('names the reason and the person of a freeze', async (t) => {
  const { top, prod, web } = await company()
  const proposal = await team.propose([put('A', 2, web)])
  t.equal((await freeze(prod, await team.create('proposer', { read: [top], propose: [top] }))).status, 403)
  matches(t, (await freeze(prod)).body, { tenant: prod, identity: 'token:bob', pausedRollouts: [] })
  matches(t, (await freeze(prod, ann)).body, { identity: 'token:bob' }, 'the first freeze stays')
  const { body } = await send([put('A', 2, top)])
  matches(t, body, { code: 'TENANT_FROZEN', tenant: prod, reason: 'Incident 212', identity: 'token:bob' })
  t.match(body.detail, /frozen by token:bob .*"Incident 212"/)
  t.equal(await codeOf([{ type: 'tenant-create', tenant: `${prod}/new` }]), 'TENANT_FROZEN')
  t.equal(await codeOf([put('A', 2, top)], { stages }), 'TENANT_FROZEN')
  t.equal((await send([put('B', 2, top)], { propose: true }, ann)).status, 202)
  t.equal((await node.post(`/proposals/${proposal}/approve`, {}, bob)).body.code, 'TENANT_FROZEN')
  matches(t, (await unfreeze(web)).body, { wasFrozen: false, remaining: [{ tenant: prod }] })
  t.strictSame((await unfreeze(prod)).body, { wasFrozen: true, remaining: [] })
  matches(t, (await node.post(`/proposals/${proposal}/approve`, {}, bob)).body, { state: 'applied' })
  matches(t, (await node.get('/audit?limit=2', admin)).body.records, [
    { action: 'unfreeze', target: prod }, { action: 'freeze', identity: 'token:bob', details: { reason: 'Incident 212' } },
  ])
})

t.test('applies a refused write when it is repeated with its idempotency key', async (t) => {
  const { prod } = await company()
  const headers = { ...admin, 'idempotency-key': 'job-1' }
  await freeze(prod)
  t.equal(await codeOf([put('A', 2, prod)], {}, headers), 'TENANT_FROZEN')
  await unfreeze(prod)
  t.equal(await codeOf([put('A', 2, prod)], {}, headers), 'written')
})

t.test('stores the reason of an emergency, which needs the role write', async (t) => {
  const { prod } = await company()
  await protect(prod)
  await freeze(prod)
  const emergency = { 'changewell-emergency': Buffer.from('база перегружена').toString('latin1') }
  t.equal(await codeOf([put('A', 2, prod)], {}, { ...ann, ...emergency }), 'FORBIDDEN')
  t.equal(await codeOf([put('A', 2, prod)], { propose: true }, { ...admin, ...emergency }), 'INVALID_FIELD')
  for (const reason of ['', 'x'.repeat(251)]) {
    t.equal(await codeOf([put('A', 2, prod)], {}, { ...admin, 'changewell-emergency': reason }), 'INVALID_FIELD')
  }
  const { revision } = (await send([put('A', 2, prod)], {}, { ...admin, ...emergency })).body
  t.equal((await node.get(`/changes/${revision}`, ann)).body.emergency, 'база перегружена')
})

t.test('names no author for the values that the cluster takes back', async (t) => {
  const { prod } = await company()
  const ring = `${prod}/canary`
  await team.write({ type: 'tenant-create', tenant: ring, ring: true })
  const report = (tenant: string, state: object = { revision: node.app.database.revision }) => (
    node.post(`${pathOf(tenant)}/consumers`, { name: 'web', instance: 'web-1', inherit: true, intervalSeconds: 600, ...state }, admin))
  const reject = (tenant: string, revision: number) => report(tenant, { revision: revision - 1, rejected: { revision, reason: 'invalid' } })
  async function stage (data: number): Promise<number> {
    await report(ring)
    const { id } = (await send([put('A', data, prod)], { stages: [{ ring: 'canary', seconds: 3600 }] })).body
    await team.until(id, ({ events }) => events.some(({ type }: any) => type === 'stage-started'))
    return id
  }
  const lastChange = async () => (await node.get(`/changes/${node.app.database.revision}`, admin)).body
  const originOf = ({ author, automatic }: Record<string, unknown>) => ({ hasAuthor: author !== undefined, automatic })

  await node.post(`/rollouts/${await stage(2)}/abort`, {}, admin)
  t.strictSame(originOf(await lastChange()), { hasAuthor: true, automatic: undefined }, 'the abort of a person')

  const aborted = await stage(3)
  await reject(ring, node.app.database.revision)
  await team.until(aborted, 'aborted')
  t.strictSame(originOf(await lastChange()), { hasAuthor: false, automatic: true }, 'the abort of the cluster')

  const undone = await stage(4)
  await report(prod)
  await reject(prod, (await node.post(`/rollouts/${undone}/finish`, {}, admin)).body.revision)
  await team.until(undone, 'undone')
  t.strictSame(originOf(await lastChange()), { hasAuthor: false, automatic: true }, 'its undo')
  const { stdout } = await run(t, ['audit', prod], environment)
  t.strictSame(stdout.split('\n')[0]!.split('\t').slice(2, 4), ['-', `automatic (undoes rollout ${undone}, by the cluster)`])
})

t.test('lists only the entries at, above and below the tenants of a caller', async (t) => {
  const [{ prod, web }, other] = [await company(), await company()]
  for (const tenant of [prod, other.prod]) await protect(tenant)
  for (const tenant of [web, other.web]) await freeze(tenant)
  const { body } = await node.get('/protections', await team.create('service', { read: [web] }))
  t.strictSame(body.protections, [{ tenant: prod, stages, exempt: [] }])
  matches(t, body.freezes, [{ tenant: web }])
  t.notOk('freezes' in (await node.get('/cluster/settings', admin)).body)
})

t.test('keeps room for the freeze of another caller', async (t) => {
  const { node, create, write } = await startTeam(t)
  const names = Array.from({ length: 260 }, (_, at) => `acme/staging/t${at}`)
  await write(...names.map((tenant) => ({ type: 'tenant-create', tenant })))
  const greedy = await create('greedy', { write: ['acme/staging'] })
  const statuses = await Promise.all(names.map(async (name) => (await node.put(`${pathOf(name)}/freeze`, { reason: 'r' }, greedy)).status))
  t.equal(statuses.filter((status) => status === 200).length, 200)
  t.equal((await node.put(`${pathOf(production)}/freeze`, { reason: 'r' }, await create('ops', { write: [production] }))).status, 200)
})

t.test('refuses invalid stages, and the removal of their health check', async (t) => {
  const { prod } = await company()
  for (const ring of ['0%', '5', 'a/b']) {
    t.equal((await node.put(`${pathOf(prod)}/protection`, { stages: [{ ring, seconds: 1 }] }, admin)).status, 400, ring)
  }
  const checked = { stages: [{ ring: '5%', seconds: 1, check: 'errors' }] }
  t.equal((await node.put(`${pathOf(prod)}/protection`, checked, admin)).status, 400)
  await node.put('/cluster/settings', { healthChecks: [{ name: 'errors', url: 'http://127.0.0.1:1/' }] }, admin)
  await protect(prod, checked)
  t.match((await node.put('/cluster/settings', { healthChecks: [] }, admin)).body.detail, /must keep the check errors/)
})

t.test('has no protection in cluster version 3, where an emergency is an ordinary write', async (t) => {
  const { node, admin } = await startTeam(t, { clusterVersionMax: 3 })
  t.equal((await node.put(`${pathOf(production)}/protection`, { stages }, admin)).body.code, 'CLUSTER_VERSION_TOO_LOW')
  t.equal((await node.put(`${pathOf(production)}/freeze`, { reason: 'r' }, admin)).body.code, 'CLUSTER_VERSION_TOO_LOW')
  const { revision } = (await node.post('/imports', { changes: [put('A', 1)] }, { ...admin, 'changewell-emergency': 'fire' })).body
  t.equal((await node.get(`/changes/${revision}`, admin)).body.message, 'fire')
})

t.test('restores protections, freezes and emergencies from a backup', async (t) => {
  const source = await startNode(t)
  await waitFor(() => source.app.database.clusterVersion >= 4, 'cluster version 4')
  await source.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'a' }, { type: 'collection-create', tenant: 'a', collection: 'env' }] })
  await source.put('/tenants/a/protection', { stages })
  await source.put('/tenants/a/freeze', { reason: 'r' })
  const dataDir = join(tempDir(t), 'data')
  const file = `${dataDir}.backup`
  async function succeed (...args: string[]): Promise<void> {
    const { code, stderr } = await run(t, args, { CHANGEWELL_URL: source.url })
    assert.equal(code, 0, stderr)
  }
  await succeed('backup', '--since', file)
  const { revision } = (await source.post('/imports', { changes: [put('A', 1, 'a')] }, { 'changewell-emergency': 'fire' })).body
  await succeed('backup', '--since', file)
  await succeed('restore', file, '--data-dir', dataDir)
  const restored = await startNode(t, { dataDir })
  t.strictSame((await restored.get('/protections')).body, (await source.get('/protections')).body)
  t.equal((await restored.get(`/changes/${revision}`)).body.emergency, 'fire')
  t.equal((await restored.post('/imports', { changes: [put('A', 2, 'a')] })).body.code, 'TENANT_FROZEN')
})

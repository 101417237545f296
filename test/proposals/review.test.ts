import t from 'tap'
import { run } from '../app/command.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { findTakenBack } from '../../model/json/taken-back.ts'
import { containing, matches } from '../support/matches.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, write, propose, startInstance, until } = await startTeam(t)
const env = `${production}/env`
const defaults = { tenant: 'acme', collection: 'env' }
await write({ type: 'collection-create', ...defaults })

function remove (key: string, tenant = production): object {
  return { type: 'delete', tenant, collection: 'env', key }
}

function share (shared: boolean): object {
  return { type: 'collection-update', ...defaults, shared }
}

async function command (line: string, caller = bob): Promise<string> {
  const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: caller.authorization.slice('Bearer '.length) }
  const { stdout, stderr } = await run(t, line.split(' '), settings)
  return stdout + stderr
}

async function review (id: number): Promise<{ text: string, warnings: string[] }> {
  const text = await command(`proposals show ${id}`)
  return { text, warnings: [...text.matchAll(/^warning +(.*)$/gm)].map(([, warning]) => warning!) }
}

async function renew (id: number, caller = ann): Promise<any> {
  const { status, body } = await node.post(`/proposals/${id}/renew`, {}, caller)
  return status === 202 ? (await node.get(`/proposals/${body.id}`, admin)).body : body
}

t.test('names the keys that the start of a sharing reveals, and that its end takes away', async (t) => {
  await write(put('WORKERS', 4, 'acme'), put('INTERNAL', 'x', 'acme'), put('WORKERS', 4))
  t.strictSame((await review(await propose([share(true)]))).warnings, [
    'The sharing of env reveals 1 existing key to acme/production, acme/staging: INTERNAL.',
    'The sharing of env reveals 1 existing key to acme/staging: WORKERS.',
  ])
  await write(share(true))
  t.strictSame((await review(await propose([share(false)]))).warnings, [
    'acme/production, acme/staging lose 1 inherited key: INTERNAL', 'acme/staging loses 1 inherited key: WORKERS',
  ])
})

t.test('shows the values after the whole write, in a review and in the dry run of an undo', async (t) => {
  const changes = [put('WORKERS', 100, 'acme'), remove('WORKERS')]
  const id = await propose(changes)
  const { text } = await review(id)
  t.match(text, `- ${env}/WORKERS\n    4\n\neffective  env in acme, ${production}, acme/staging\n             WORKERS: 4 → 100 (from acme)\n`)
  matches(t, (await node.get(`/proposals/${id}/effects`, bob)).body, { reaches: [production, 'acme/staging'], overriddenBy: [] })
  t.match(await command(`undo ${await write(...changes)} --dry-run`, admin), `reaches 1 tenant: acme/staging\n    overridden in 1 tenant: ${production}\n`)
})

t.test('warns about all that the author can have overlooked', async (t) => {
  const { publicKey } = await crypto.subtle.generateKey({ name: 'ECDH', namedCurve: 'P-256' }, true, ['deriveBits'])
  const { kty, crv, x, y } = await crypto.subtle.exportKey('jwk', publicKey)
  const sealed = async (key: string) => JSON.parse(await seal('1', { collection: 'env', key }, [{ name: 'web', publicKey: { kty, crv, x, y } as never }]))
  const forAnHour = { ttlSeconds: 3600, keepPrevious: true }
  await write(
    put('POOL', 1), put('KEPT', 1), put('LEVEL', 'info'), { ...put('LEVEL', 'debug'), ...forAnHour }, { ...put('BRIEF', 1), ttlSeconds: 3600 },
    put('TIMEOUT', 1), put('PORT', 80), put('CERT', await sealed('CERT')), put('RETRYS', 1))
  const { text, warnings } = await review(await propose([
    { ...put('POOL', 2), ttlSeconds: 1800 }, { ...put('KEPT', 2), ...forAnHour }, put('LEVEL', 'debug'), { ...put('BRIEF', 2), ...forAnHour },
    put('TIMEUOT', 2), put('PORT', '80'), put('CERT', 'plain'), put('DB_PASSWORD', 'hunter2'), put('SIGNER', await sealed('SIGNER')),
    { ...put('DEBUG', true), ...forAnHour }, put('RETRIS', 1), remove('RETRYS'),
  ]))
  t.strictSame(warnings.map((warning) => warning.replaceAll(`${env}/`, '').replace(/\. .*/, '')), [
    'This deletes 1 key.',
    'POOL loses its permanent value',
    'LEVEL has a temporary value',
    'BRIEF has no permanent value that could return',
    'TIMEUOT is new, and similar to the existing key "TIMEOUT".',
    'No recipient of their tenant can open these sealed values: SIGNER',
    'Plain text replaces these sealed values: CERT',
    'These values look like secrets, and stay in the history as plain text: DB_PASSWORD',
    'These values get another type: PORT (number → text).',
  ])
  for (const note of ['POOL (for 30m, then deleted)', 'KEPT (for 1h, then the permanent value)', 'DEBUG (for 1h, then deleted)']) t.match(text, containing(note))
})

t.test('shows invisible characters as escapes in a pipe', async (t) => {
  await write(put('FILE', 'a\nb\n'))
  const changes = [put('HOST', 'db\u200d.com\u200b'), put('ID\u{e0041}', 5), put('FILE', 'a\n\tb\non\r# off\n'), put('GREETING', '👩\u200d💻\r\n')]
  const { text, warnings } = await review(await propose(changes, { message: 'safe\u2060' }))
  for (const part of ['safe\\u2060\n', '"db\\u200d.com\\u200b"', '    +\tb\n    +on\\r# off\n', '👩\u200d💻']) t.match(text, containing(part))
  t.strictSame(warnings, [`These keys or values contain invisible characters: ${env}/HOST, ${env}/ID\\udb40\\udc41, ${env}/FILE.`])
})

t.test('lists the violations of a proposed undo, also after its renewal', async (t) => {
  await write(put('SIZE', 'big'))
  const revision = await write(put('SIZE', 'small'))
  await write({ type: 'collection-update', tenant: production, collection: 'env', pattern: 'SIZE', schema: { const: 'small' } })
  const { id } = await renew((await node.post(`/changes/${revision}/undo`, { propose: true }, ann)).body.id)
  matches(t, (await review(id)).warnings, [/env\/SIZE violates a schema: .*small/, /^Schemas do not refuse/])
})

t.test('lists the keys and values of a rollout', async (t) => {
  const id = await propose([put('STAGED', 7)], { stages: [{ ring: '5%', seconds: 60 }] })
  t.match(await command(`rollouts show ${id}`), `+ ${env}/STAGED\n    7\n`)
  matches(t, await renew(id), { stages: [{ ring: '5%', seconds: 60 }] })
})

t.test('renews the changes that still have an effect', async (t) => {
  await write({ ...put('r1', 1), ttlSeconds: 3600 }, put('r4', 1), put('r5', 1, 'acme/staging'))
  const id = await propose([put('r1', 1), put('r3', 1), remove('r4')])
  const tagged = await propose([put('r2', 1)], { tags: ['restart'] })
  await write(put('r2', 1), put('r3', 1), remove('r4'))
  matches(t, await renew(id), { changes: [{ key: 'r1' }] })
  matches(t, await renew(tagged), { changes: [{ key: 'r2', tags: ['restart'] }] })
  const promotion = { from: 'acme/staging', to: production, collection: 'env', keys: ['r5'], propose: true }
  matches(t, await renew((await node.post('/promotions', promotion, ann)).body.id), { changes: [{ promotedFrom: { tenant: 'acme/staging' } }] })
})

t.test('refuses a renewal that would take back a later change to another member', async (t) => {
  await write(put('http', { timeout: 1, retries: 1 }))
  const id = await propose([put('http', { timeout: 2, retries: 1 })])
  await write(put('http', { timeout: 1, retries: 5 }))
  matches(t, await renew(id), { code: 'RENEWAL_REFUSED', reason: /the member "retries" in the key "http"/ })
  await write(put('http', { timeout: 3, retries: 1 }))
  matches(t, await renew(id), { changes: [{ before: { timeout: 3 }, data: { timeout: 2, retries: 1 } }] }, 'the same member')
})

t.test('finds the part of a value that a renewal would take back', async (t) => {
  const cases: Array<[base: unknown, proposed: unknown, current: unknown, part: string | null]> = [
    [1, 2, 3, null],
    ['debug', 'debug', 'info', null],
    [{ a: { b: 1, c: 1 } }, { a: { b: 2, c: 1 } }, { a: { b: 1 } }, 'the member "a.c"'],
    [{ a: 1 }, { a: 2 }, { a: 1, b: 1 }, 'the member "b"'],
    [{ a: 1, b: 1 }, { a: 2, b: 2 }, { a: 1, b: 3 }, null],
    [{ hosts: [1] }, { hosts: [1, 2] }, { hosts: [1, 3] }, 'an item of the member "hosts"'],
    ['a\nb\n', 'A\nb\n', 'a\nB\n', 'a line'],
    ['a\nb\n', 'A\nB\n', 'a\nB\n', null],
    [{ $sealed: 1 }, { $sealed: 2 }, { $sealed: 3 }, 'the sealed value'],
  ]
  for (const [base, proposed, current, part] of cases) {
    t.equal(findTakenBack([JSON.stringify(base), JSON.stringify(proposed), JSON.stringify(current)]), part)
  }
})

t.test('refuses to renew a deletion after its place has got new content', async (t) => {
  const tenant = 'acme/old'
  await write({ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }, put('a', 1, tenant))
  const id = await propose([remove('a', tenant), { type: 'collection-delete', tenant, collection: 'env' }, { type: 'tenant-delete', tenant }])
  await write(put('b', 1, tenant))
  matches(t, await renew(id), { code: 'RENEWAL_REFUSED', reason: /^acme\/old\/env has got new content/ })
  await write(remove('b', tenant), { type: 'tenant-create', tenant: `${tenant}/child` })
  matches(t, await renew(id), { code: 'RENEWAL_REFUSED', reason: /^acme\/old has got new content/ })
})

t.test('refuses to renew a proposal for another tenant with the same name', async (t) => {
  await write(...['acme/renamed', 'acme/replaced'].map((tenant) => ({ type: 'tenant-create', tenant })))
  const [renamed, replaced] = [await propose([put('a', 1, 'acme/renamed')]), await propose([put('a', 1, 'acme/replaced')])]
  const ring = await propose([{ type: 'tenant-create', tenant: 'acme/ring', ring: true }])
  await node.put('/tenants/acme%2Frenamed', { name: 'acme/other' }, admin)
  await write({ type: 'tenant-delete', tenant: 'acme/replaced' })
  await write(...['acme/renamed', 'acme/replaced', 'acme/ring'].map((tenant) => ({ type: 'tenant-create', tenant })))
  await until(renamed, 'outdated')
  matches(t, await renew(renamed), { code: 'PROPOSAL_REFUSED', reason: /was renamed/ })
  matches(t, await renew(replaced), { code: 'RENEWAL_REFUSED', reason: 'the name acme/replaced now belongs to another tenant' })
  matches(t, await renew(ring), { code: 'RENEWAL_REFUSED', reason: /acme\/ring, but not as a ring/ })
})

t.test('plans the stages of a protection again', async (t) => {
  await startInstance(t, 'acme/staging')
  const path = '/tenants/acme%2Fstaging/protection'
  await node.put(path, { stages: [{ ring: '5%', seconds: 3600 }] }, admin)
  const { id } = (await node.post('/imports', { changes: [put('guarded', 1, 'acme/staging')], rollout: true }, ann)).body
  await node.post(`/rollouts/${id}/abort`, {}, ann)
  await node.put(path, { stages: [{ ring: '10%', seconds: 3600 }] }, admin)
  const renewed = await renew(id)
  matches(t, renewed, { needsApproval: false, stages: [{ ring: '10%' }] })
  await node.post(`/rollouts/${renewed.id}/abort`, {}, ann)
  await node.delete(path, admin)
  matches(t, await renew(renewed.id), { code: 'RENEWAL_REFUSED', reason: /protection that no longer applies/ })
})

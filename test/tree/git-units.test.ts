/* The units that `apply --git` keeps together, and `--partial`. teams-model.test.ts mixes these situations. */
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { startPausingProxy } from '../support/pausing-proxy.ts'
import { waitFor } from '../support/wait-for.ts'
import { Company } from './company.ts'

const node = await startNode(t)

const [host, user, port] = ['prod/shop:HOST', 'prod/shop:USER', 'prod/shop:PORT']
const first = { ':ZONE': 'UTC', 'dev:PORT': 1, [host]: 'old', [user]: 'old', [port]: 1, 'prod/mail:PORT': 1 }
const create = (t: Test) => Company.create(t, node, first)

t.jobs = 3

t.test('offers all keys of an aborted write again when a commit changes one', async (t) => {
  const company = await create(t)
  const { events } = await company.endStarted(await company.merge({ [host]: 'typo', [user]: 'new', ':ZONE': 'CET' }))
  matches(t, events.at(-1), { type: 'aborted', failedTenant: `${company.top}/prod/shop` })
  matches(t, await company.merge({ 'dev:PORT': 2 }), { code: 0, stdout: containing(`taken back: ${company.printed(user)}`) })
  t.strictSame(await company.differences(), [':ZONE', host, user])
  matches(t, await company.endStarted(await company.merge({ [host]: 'new' })), { changeCount: 3 })
  t.strictSame(await company.differences(), [])

  await company.endStarted(await company.merge({ [host]: 'newer', [user]: 'newer' }), 'abort')
  await company.endStarted(await company.merge({ [host]: 'new' }))
  t.strictSame(await company.differences(), [], 'the revert of one key')
})

t.test('asks for a choice when a commit changes a part of an undone write', async (t) => {
  const company = await create(t)
  await company.endStarted(await company.merge({ 'prod/shop:DB_PASSWORD': 'example-1' }))
  const changes = { [host]: 'new', [user]: undefined, 'prod/shop:DB_PASSWORD': 'example-2' }
  const { revision } = await company.endStarted(await company.merge(changes))
  await company.merge({ 'dev:PORT': 2 })
  await company.undo(revision)
  t.strictSame(await company.leftOut(), Object.keys(changes).sort().map((name) => `${name} taken-back`))
  const choice = [user, 'prod/shop:DB_PASSWORD'].map((name) => `--overwrite ${company.printed(name)}`).reverse().join(' ')
  const refusal = { code: 1, stderr: new RegExp(`a part of a write that was undone.*commit them.*add: ${choice}\n$`, 's') }
  matches(t, await company.merge({ [host]: 'old', 'dev:PORT': 3 }), refusal)
  t.equal((await company.live())['dev:PORT'], 2)
  matches(t, await company.job('--partial'), refusal)
  t.equal((await company.live())['dev:PORT'], 3)
  matches(t, await company.merge({}, '--partial'), refusal)
  await company.endStarted(await company.job(choice))
  t.strictSame(await company.differences(), [])
})

t.test('fails once for the work of a team that was aborted with a typo, and writes it with the correction', async (t) => {
  const company = await create(t)
  company.commit({ 'prod/mail:PORT': 2 })
  await company.endStarted(await company.merge({ [host]: 'typo' }))
  matches(t, await company.merge({ 'dev:PORT': 2 }), { code: 1, stderr: containing(`--overwrite ${company.printed('prod/mail:PORT')}`) })
  matches(t, await company.merge({ 'dev:PORT': 3 }), { code: 0, stdout: containing(company.printed('prod/mail:PORT')) })
  t.strictSame(await company.differences(), ['prod/mail:PORT', host])
  const reverted = await company.merge({ [host]: 'old' })
  await company.endStarted(reverted)
  t.strictSame([reverted.code, await company.differences()], [0, []])
})

t.test('does not try the typo of one team again for another, and does not guess after a manual abort', async (t) => {
  const company = await create(t)
  await company.endStarted(await company.merge({ [host]: 'typo', 'prod/mail:PORT': 2 }))
  const other = await company.merge({ 'prod/mail:PORT': 3 })
  await company.endStarted(other)
  t.strictSame([other.code, await company.differences()], [0, [host]])

  await company.endStarted(await company.merge({ [host]: 'new', 'prod/mail:PORT': 4 }), 'abort')
  const corrected = await company.merge({ [host]: 'newer' })
  await company.endStarted(corrected)
  matches(t, corrected, { code: 1, stderr: containing(`add: --overwrite ${company.printed('prod/mail:PORT')}\n`) })
  t.strictSame(await company.differences(), ['prod/mail:PORT'])
})

t.test('writes the tenants that a freeze does not reach, and keeps a default with its commit', async (t) => {
  const company = await create(t)
  await company.freeze('prod/shop')
  matches(t, await company.merge({ [port]: 2, 'dev:PORT': 2 }), { code: 1, stderr: containing('Incident 212') })
  t.strictSame(await company.differences(), ['dev:PORT', port], 'nothing without --partial')
  matches(t, await company.job('--partial'), { code: 1, stdout: /Applied 1 change/, stderr: /prod\/shop: .*Incident 212/ })
  t.equal((await company.merge({ ':ZONE': 'CET', 'prod/mail:ZONE': 'UTC' }, '--partial')).code, 1)
  company.commit({ 'dev:PORT': 3 })
  matches(t, await company.job('--partial --dry-run --format markdown'), { code: 0, stdout: /# Left for a later job, because of a freeze/ })
  const { code, stdout } = await company.job('--partial --json')
  matches(t, { code, ...JSON.parse(stdout) }, { code: 1, changes: [{ key: 'PORT' }], deferred: [{ cause: 'frozen' }, { cause: 'frozen' }] })
  t.strictSame(await company.differences(), [':ZONE', 'prod/mail:ZONE', port])
  t.strictSame(await company.leftOut(), [':ZONE frozen', 'prod/mail:ZONE frozen', `${port} frozen`])
  const exported = await run(t, ['export', company.top, company.clone, '--tree'], { CHANGEWELL_URL: node.url })
  matches(t, exported, { code: 0, stderr: /lacks changes from Git that wait for a later job: .*PORT/ })
  company.commit({ [port]: 3 })
  matches(t, await company.job('--partial --dry-run'), { code: 1, stderr: containing('Incident 212') })
  await company.unfreeze('prod/shop')
  const later = await company.job('--partial')
  await company.endStarted(later)
  t.strictSame([later.code, await company.differences()], [0, []])
})

t.test('writes around a schema violation and a temporary value, but no default that an override must hide', async (t) => {
  const company = await create(t)
  const temporary = { data: 9, ttlSeconds: 3600, keepPrevious: true }
  await node.put(`${company.path('prod/mail')}/collections/env/keys/PORT`, temporary, { 'changewell-emergency': 'test' })
  const changes = { 'dev:PORT': 'invalid', 'dev:ZONE': 'UTC', 'prod/mail:PORT': 2, 'prod/mail:USER': 'new', [port]: 2 }
  const result = await company.merge(changes, '--partial')
  matches(t, result, { code: 1, stderr: /dev: .*violate their schemas.*prod\/mail: temporary values block/s })
  await company.endStarted(result)
  matches(t, await company.merge({ ':ZONE': 'CET' }, '--partial'), { code: 1, stderr: /together with the changes of \S+\/dev/ })
  t.strictSame(await company.differences(), [':ZONE', 'dev:PORT', 'dev:ZONE', 'prod/mail:PORT', 'prod/mail:USER'])
  matches(t, await company.merge({ ':ZONE': 'UTC', 'dev:PORT': 2 }), { code: 1, stderr: /temporary values block/ })
  t.strictSame(await company.differences(), ['prod/mail:PORT', 'prod/mail:USER'], 'also without --partial')
})

t.test('writes before it waits for the rollout of another team, and does not wait for a frozen one', async (t) => {
  const company = await create(t)
  const other = await company.merge({ [port]: 2, 'prod/mail:PORT': 2 })
  await company.freeze('prod/shop')
  matches(t, await company.merge({ 'dev:PORT': 2 }, '--partial'), { code: 1, stderr: /Incident 212/ })
  await company.unfreeze('prod/shop')
  await waitFor(async () => (await company.rollouts())[0].state === 'running', 'the end of the pause', 120)
  company.commit({ 'dev:PORT': 3 })
  const job = company.start('--partial')
  await waitFor(() => job.output.stderr.includes('waits for its end'), 'the wait', 120)
  t.strictSame(await company.differences(), ['prod/mail:PORT', port])
  await company.endStarted(other, 'abort')
  matches(t, await job.ended, { code: 0, stdout: containing(`taken back: ${company.printed(port)}`) })
})

t.test('admits a revert during a freeze, but not together with a new value', async (t) => {
  const company = await create(t)
  const { id } = await company.endStarted(await company.merge({ [host]: 'new', [user]: undefined, 'prod/shop:NEW': 1 }))
  await company.freeze('prod/shop')
  const reverted = { [host]: 'old', [user]: 'old', 'prod/shop:NEW': undefined }
  const frozen = { code: 1, stderr: containing('Incident 212') }
  matches(t, await company.merge({ [host]: 'old' }), { code: 1, stderr: /Incident 212.*A revert passes only if/s })
  matches(t, await company.merge({ ...reverted, [port]: 2 }), frozen)
  company.commit({ [port]: 1 })
  matches(t, await company.job('--dry-run'), { code: 0 })
  matches(t, await company.job(), { code: 0, stderr: containing('passed the freeze') })
  t.strictSame([await company.differences(), (await node.get(`/proposals/${id}`)).body.state], [[], 'undone'])
  matches(t, await company.merge({ [host]: 'new', [user]: undefined, 'prod/shop:NEW': 1 }), frozen, 'the revert of the revert')
})

t.test('admits the revert of several writes and of a deleted file, beside changes that wait', async (t) => {
  const company = await create(t)
  company.commit({}, { 'dev/more.json': '{"a":1}' })
  await company.job()
  rmSync(join(company.repository.path, 'dev/more.json'))
  await company.merge({})
  await company.merge({ 'dev:PORT': 2 })
  await company.freeze('dev')
  await company.merge({ 'dev:USER': 'new' }, '--partial')
  company.commit({ 'dev:PORT': 1, 'prod/mail:PORT': 2 }, { 'dev/more.json': '{"a":1}' })
  const result = await company.job('--partial')
  matches(t, result, { code: 1, stderr: /passed the freeze.*has started.*dev: .*Incident 212/s })
  await company.endStarted(result)
  t.strictSame(await company.differences(), ['dev:USER'])
  t.equal((await node.get(`${company.path('dev')}/collections/more/keys/a`)).body.data, 1)
})

t.test('writes no default without the aborted override that hides it, and deletes none before its default', async (t) => {
  const company = await create(t)
  await company.endStarted(await company.merge({ 'prod/shop:ZONE': 'GMT' }), 'abort')
  await company.endStarted(await company.merge({ ':ZONE': 'CET' }))
  t.strictSame(await company.differences(), [])
  const { revision } = await company.endStarted(await company.merge({ ':ZONE': 'UTC' }))
  await company.undo(revision)
  matches(t, await company.merge({ 'prod/shop:ZONE': undefined }), { code: 1, stderr: containing(`--overwrite ${company.printed(':ZONE')}\n`) })
})

t.test('keeps keys together after two undos, and if all are secrets', async (t) => {
  const company = await create(t)
  const undo = ({ stdout }: { stdout: string }) => company.undo(Number(/changewell undo (\d+)/.exec(stdout)![1]))
  const asksFor = (name: string) => ({ code: 1, stderr: new RegExp(`add: .*--overwrite ${company.printed(name)}\\b`) })
  await company.merge({ 'dev:HOST': 'old', 'dev:USER': 'old', 'dev:API_TOKEN': 'example-1', 'dev:API_SECRET': 'example-1' })
  const writes = [await company.merge({ 'dev:HOST': 'new', 'dev:USER': 'new' }), await company.merge({ 'dev:HOST': 'newer' })]
  for (const write of writes.reverse()) await undo(write)
  matches(t, await company.merge({ 'dev:USER': 'newer' }), asksFor('dev:HOST'))
  company.commit({ 'dev:USER': 'new', 'dev:HOST': 'newest' })
  matches(t, await company.job('--partial --dry-run'), asksFor('dev:USER'))
  await company.merge({ 'dev:HOST': 'old', 'dev:USER': 'old' })
  await undo(await company.merge({ 'dev:API_TOKEN': 'example-2', 'dev:API_SECRET': 'example-2' }))
  company.commit({ 'dev:API_TOKEN': 'example-1' })
  matches(t, await company.job('--partial --dry-run'), asksFor('dev:API_SECRET'))
})

t.test('does not delete a renamed tenant while it cannot create the new one', async (t) => {
  const company = await create(t)
  company.commit({}, { 'old/env.json': '{"PORT":1}' })
  await company.job()
  rmSync(join(company.repository.path, 'old'), { recursive: true })
  company.commit({ 'dev:PORT': 2 }, { 'new/env.json': '{"PORT":"invalid"}' })
  matches(t, await company.job('--partial'), { code: 1, stderr: /old: it must be written together with the changes of \S+\/new/ })
  t.strictSame([(await node.get(company.path('old'))).status, await company.differences()], [200, []])
})

t.test('fails for the work of a team that it has taken over, but not for the own typo of a team', async (t) => {
  const company = await create(t)
  await company.merge({ 'prod/mail:PORT': 2, [host]: 'new' })
  await company.endStarted(await company.merge({ [host]: 'typo' }))
  matches(t, await company.merge({ 'dev:PORT': 2 }), { code: 1, stderr: containing(`add: --overwrite ${company.printed('prod/mail:PORT')}\n`) })
})

t.test('offers an aborted new file again with its next key', async (t) => {
  const company = await create(t)
  company.commit({ [port]: 2 }, { 'prod/shop/db.json': '{"HOST":"a"}' })
  await company.endStarted(await company.job(), 'abort')
  company.commit({}, { 'prod/shop/db.json': '{"HOST":"a","TLS":true}' })
  matches(t, await company.endStarted(await company.job()), { state: 'applied', changeCount: 4 })
})

t.test('remembers --overwrite until the end of a freeze, and admits two reverts of one key', async (t) => {
  const company = await create(t)
  await company.merge({ 'dev:PORT': 2 })
  await company.merge({ 'dev:PORT': 3 })
  await company.freeze('dev')
  for (const value of [2, 1]) matches(t, await company.merge({ 'dev:PORT': value }), { code: 0 })
  await company.emergency('dev:PORT', 8)
  t.equal((await company.merge({ 'dev:PORT': 4 }, `--partial --overwrite ${company.printed('dev:PORT')}`)).code, 1)
  await company.unfreeze('dev')
  t.strictSame([(await company.merge({}, '--partial')).code, await company.differences()], [0, []])
})

t.test('asks after the undo of a renewed rollout, although the first one was aborted', async (t) => {
  const company = await create(t)
  const { id } = await company.endStarted(await company.merge({ [host]: 'new', [user]: 'new', 'dev:PORT': 2 }), 'abort')
  const { revision } = await company.end((await node.post(`/proposals/${id}/renew`, {})).body.id)
  await node.post(`/changes/${revision}/undo`, { tenant: `${company.top}/prod/shop` })
  matches(t, await company.merge({ [host]: 'newer' }), { code: 1, stderr: containing(`--overwrite ${company.printed(user)}`) })
})

t.test('sees no conflict in a rollout that ends just before its abort', async (t) => {
  const company = await create(t)
  const earlier = await company.merge({ [host]: 'new' })
  const url = await startPausingProxy(t, node.url, '/abort', () => company.endStarted(earlier))
  await company.endStarted(await company.merge({ [host]: 'newer' }, `--url ${url}`))
  t.strictSame(await company.differences(), [])
})

t.test('forgets a tenant that the repository leaves to others', async (t) => {
  const company = await create(t)
  await company.emergency('dev:PORT', 2)
  t.strictSame(await company.leftOut(), ['dev:PORT replaced'])
  rmSync(join(company.repository.path, 'dev'), { recursive: true })
  appendFileSync(join(company.repository.path, '_tenant.yaml'), '\nunmanaged: {tenants: [dev]}')
  company.clone = company.repository.commit({})
  t.strictSame([(await company.job()).code, await company.leftOut()], [0, []])
})

t.test('warns in the comment about a branch that lacks the applied commit', async (t) => {
  const company = await create(t)
  const { repository } = company
  await company.merge({ 'dev:PORT': 2 })
  repository.git(repository.path, 'reset', '-q', '--hard', 'HEAD~1')
  for (const [isShallow, warning] of [[true, 'the clone does not show that'], [false, 'commit \\w+ does not contain']] as const) {
    company.clone = repository.commit({}, { isShallow })
    matches(t, await company.job('--dry-run --format markdown'), { code: 0, stdout: new RegExp(`^! Warning: ${warning}`, 'm') })
  }
})

import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { seal } from '../../model/sealed/cipher.ts'
import { start } from '../app/command.ts'
import { codeOf } from '../docs/code.ts'
import { newRecipient } from '../sealed/keys.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, put, startTeam } from './team.ts'

const page = 'docs/operating/notifications.md'
const { node, admin, ann, bob, create, write, propose, until } = await startTeam(t)
const reader = await create('chat', { read: ['acme'] })
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: reader.authorization.split(' ')[1]! }

async function watch (t: Test, ...args: string[]) {
  const command = start(t, ['watch', '--writes', '--json', ...args], settings)
  await waitFor(() => command.output.stderr.includes('Watching'), 'the start of the watch')
  let taken = 0
  /** Waits for the next messages. */
  async function take (count: number): Promise<any[]> {
    const lines = (): string[] => command.output.stdout.split('\n')
    taken += count
    await waitFor(() => lines().length > taken, `message ${taken}`)
    return lines().slice(taken - count, taken).map((line) => JSON.parse(line))
  }
  async function kill (): Promise<void> {
    command.child.kill('SIGKILL')
    await command.ended
  }
  return { ...command, take, kill }
}

t.test('reports a proposal, its approval and its write', async (t) => {
  await write(put('WORKERS', 4))
  const { take } = await watch(t, 'acme')
  const id = await propose([put('WORKERS', 8)], { message: 'More workers' })
  const changes = [{ key: 'WORKERS', before: 4, data: 8 }]
  const summary = (await codeOf(page, 'text')).trim()
  matches(t, await take(1), [{ type: 'proposed', summary, link: `${node.url}/#/proposals/${id}`, changes }])
  const { revision } = (await node.post(`/proposals/${id}/approve`, {}, bob)).body
  const review = { author: 'token:ann', approver: 'token:bob', proposal: id, changes }
  matches(t, await take(2), [{ type: 'approved', ...review }, {
    type: 'write',
    ...review,
    link: `${node.url}/#/changes/${revision}`,
    summary: /^1 change in acme.production by token:ann \(proposal 1 approved by token:bob\)\n/,
  }])
})

t.test('sends one small message for a huge write that ends in another tenant', async (t) => {
  const { take, output } = await watch(t, production)
  const many = Array.from({ length: 3000 }, (_, at) => put(`K${at}`, at))
  const revision = await write(put('LARGE', '😀'.repeat(20_000)), ...many, put('OTHER', 1, 'acme/staging'))
  const [message] = await take(1)
  matches(t, message, { id: `write-${revision}`, changeCount: 3001, summary: /\nand 2,993 more changes$/ })
  t.equal(message.changes.length, 50)
  t.equal(message.changes[0].dataText, `"${'😀'.repeat(29)}…`)
  t.ok(output.stdout.length < 10_000)
  await propose([put('OTHER', 2, 'acme/staging')])
  await write({ type: 'delete', tenant: production, collection: 'env', key: 'K7' })
  matches(t, await take(1), [{ changeCount: 1, summary: /\n- acme.production.env.K7: was 7$/ }])
})

t.test('shows sealed values as sealed', async (t) => {
  const sealedFor = async (name: string) => (
    put('PASSWORD', JSON.parse(await seal('"x"', { collection: 'env', key: 'PASSWORD' }, [newRecipient(name)]))))
  const { take, output } = await watch(t, `${production}/env`)
  await write(await sealedFor('old'))
  await propose([await sealedFor('new')])
  matches(t, await take(2), [
    { changes: [{ dataText: 'sealed for old' }] },
    { changes: [{ beforeText: 'sealed for old', dataText: 'sealed for new' }], summary: /sealed for old → sealed for new$/ },
  ])
  t.notMatch(output.stdout, 'ciphertext')
})

t.test('says why a rollout has paused and ended', async (t) => {
  const revision = await write({ type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  const report = (fields = {}) => (
    node.post(`/tenants/${revision}/consumers`, { name: 'web', inherit: true, intervalSeconds: 3600, revision, ...fields }, admin))
  await report()
  const { take } = await watch(t, production)
  const { id } = (await node.post('/imports', { changes: [put('WORKERS', 99)], stages: [{ ring: 'canary', seconds: 3600 }] }, admin)).body
  matches(t, await take(3), [
    { type: 'started', link: `${node.url}/#/rollouts/${id}` },
    { type: 'stage-started', ring: 'canary' },
    { type: 'write', rollout: id, summary: /WORKERS: 8 → 99 \(overrides acme.production\) \(staged\)$/ },
  ])
  await node.post(`/rollouts/${id}/pause`, { reason: 'lunch' }, ann)
  await report({ rejected: { revision: await node.revision(), reason: 'too many workers' } })
  await until(id, 'aborted')
  matches(t, await take(3), [
    { type: 'paused', summary: `Rollout ${id} was paused by token:ann for acme/production\nReason: lunch` },
    { type: 'aborted', reason: /too many workers$/ },
    { type: 'write', summary: /WORKERS: 99 → 8 \(inherits again/ },
  ])
})

t.test('reports inherited changes, and of the start of sharing', async (t) => {
  const env = { tenant: 'acme', collection: 'env' }
  await write({ type: 'collection-create', ...env }, put('REGION', 'us', 'acme'))
  const { take } = await watch(t, 'acme/staging', '--inherit')
  await write({ type: 'collection-update', ...env, shared: true })
  await write(put('REGION', 'eu', 'acme'))
  matches(t, await take(2), [
    { type: 'missed', reason: /has changed which collections acme.staging inherits/ },
    { author: 'token:admin', changes: [{ from: 'acme', before: 'us', data: 'eu' }] },
  ])
})

t.test('follows a renamed tenant until its deletion', async (t) => {
  const id = await write({ type: 'tenant-create', tenant: 'acme/a' })
  await write({ type: 'collection-create', tenant: 'acme/a', collection: 'env' }, put('A', 1, 'acme/a'))
  const proposal = await propose([put('A', 2, 'acme/a')])
  const { take, ended } = await watch(t, 'acme/a')
  await node.put(`/tenants/${id}`, { name: 'acme/b' }, admin)
  matches(t, await take(2), [{ summary: /acme.a. → acme.b.$/ }, { type: 'outdated', proposal }])
  await node.post(`/proposals/${await propose([put('A', 3, 'acme/b')])}/withdraw`, {}, ann)
  matches(t, await take(2), [{ type: 'proposed' }, { type: 'withdrawn' }])
  await node.request('DELETE', `/tenants/${id}?recursive=true`, undefined, admin)
  matches(t, await take(1), [{ summary: /\n- acme.b.$/ }])
  t.equal((await ended).code, 1)
})

t.test('posts to a chat as plain text, and repeats a refused message', async (t) => {
  const posts: any[] = []
  const chat = createServer(async (request, response) => {
    posts.push(await json(request))
    response.writeHead(posts.length === 1 ? 429 : 200).end()
  }).listen(0, '127.0.0.1')
  await once(chat, 'listening')
  t.teardown(() => chat.close())
  const cwd = tempDir(t)
  writeFileSync(join(cwd, 'notify.mjs'), await codeOf(page, 'js'))
  const line = (await codeOf(page, 'sh')).replace('changewell', `exec node ${program()}`)
  const hook = `http://127.0.0.1:${(chat.address() as AddressInfo).port}`
  start(t, [], { ...settings, CHAT_WEBHOOK_URL: hook }, { program: ['sh', '-c', line], cwd })
  await waitFor(() => existsSync(join(cwd, 'notify.position')), 'the first position')
  const text = '<!channel> @here <https://example.com|a> *b* `id` $(id)'
  const { revision } = (await node.post('/imports', { changes: [put('<@U1>', `${text}\n`)], message: text }, admin)).body
  await waitFor(() => posts.length === 2, 'the second attempt')
  const summary = `1 change in acme/production by token:admin\n"${text}"\n+ acme/production/env/<@U1>: "${text}\\n"`
  t.strictSame(posts[1], posts[0])
  t.strictSame(posts[1].blocks.shift().text, { type: 'plain_text', text: summary, emoji: false })
  t.equal(posts[1].blocks[0].elements[0].text, `<https://config.example.com/#/changes/${revision}|Open in Changewell>`)
  t.notMatch(JSON.stringify(posts[1]), /channel|U1/)
})

t.test('resumes in order after a crash, and reports deleted history', async (t) => {
  const file = join(tempDir(t), 'position')
  const saved = (revision: number) => waitFor(() => (
    existsSync(file) && JSON.parse(readFileSync(file, 'utf8')).revision >= revision), 'the position')
  const first = await watch(t, 'acme', '--position', file)
  await saved(0)
  await first.kill()
  await write(put('X', 1), put('Y', 1))
  await node.post(`/proposals/${await propose([put('Z', 1)])}/reject`, { reason: 'not today' }, bob)
  const revision = await write(put('X', 2))
  const second = await watch(t, 'acme', '--position', file)
  matches(t, await second.take(4), [{ changeCount: 2 }, { type: 'proposed' }, { type: 'rejected', reason: 'not today' }, { revision }])
  await saved(revision)
  await second.kill()
  const lost = await write(put('X', 3))
  await write(put('X', 4))
  await node.put('/cluster/settings', { historyChanges: 1 }, admin)
  await waitFor(() => node.app.database.firstRevision > lost, 'the history to be trimmed')
  const third = await watch(t, 'acme', '--position', file)
  matches(t, await third.take(2), [{ type: 'missed', summary: /history was deleted/ }, { changes: [{ before: 3, data: 4 }] }])
})

t.test('ends when its token is revoked', async (t) => {
  const { ended } = await watch(t, 'acme')
  await node.request('DELETE', '/tokens/chat', undefined, admin)
  matches(t, await ended, { code: 1, stdout: '' })
})

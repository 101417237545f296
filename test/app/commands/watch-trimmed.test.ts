import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { isEmptyGap, type Scope } from '../../../cli/api/history-gap.ts'
import { openStreamCall } from '../../../cli/api/call.ts'
import { matches } from '../../support/matches.ts'
import { startNode, type TestNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run, start } from '../command.ts'

async function send (node: TestNode, method: 'POST' | 'PUT' | 'DELETE', path: string, body?: object): Promise<void> {
  const { status, text } = await node.request(method, path, body)
  if (status >= 300) throw new Error(`${path}: ${text}`)
}

/** Trims all changes so far, and no later ones. Returns the last trimmed revision. */
async function trim (node: TestNode): Promise<number> {
  await node.post('/changes', {})
  const until = await node.revision()
  await node.post('/changes', {})
  await node.put('/cluster/settings', { historyChanges: 1 })
  await waitFor(() => node.app.database.firstRevision > until, 'the history to be trimmed')
  await send(node, 'PUT', '/cluster/settings', { historyChanges: 1_000_000 })
  return until
}

test('continues at a position in trimmed history only if it had no change', async (t) => {
  const node = await startNode(t)
  for (const name of ['quiet', 'quiet/child', 'busy']) await node.post('/tenants', { name })
  const file = join(tempDir(t), 'position')
  const args = ['watch', 'quiet', '--position', file, '--url', node.url]
  const first = start(t, args)
  await waitFor(() => existsSync(file), 'the position')
  first.child.kill('SIGKILL')
  await first.ended
  await node.post('/tenants/busy/collections', { name: 'c' })
  await trim(node)
  await node.post('/tenants/quiet/collections', { name: 'news' })
  const revision = await node.revision()
  const second = start(t, args)
  t.match(await second.waitForOutput(/news/), /^\S+\tcollection-create\tquiet\/news\t\S+\n$/)
  t.match(second.output.stderr, /It had no change for quiet, unless/)
  await waitFor(() => JSON.parse(readFileSync(file, 'utf8')).revision >= revision, 'the next position')
  second.child.kill('SIGKILL')
  await second.ended
  await send(node, 'DELETE', '/tenants/quiet%2Fchild')
  await trim(node)
  matches(t, await run(t, args), { code: 1, stdout: '', stderr: /To continue with new changes, delete / })
})

test('finds each kind of change in a gap', async (t) => {
  const node = await startNode(t, { snapshotsMax: 10 })
  const own = (top: string): string => `/tenants/${top}%2Fweb`
  const put = (tenant: string, key = 'k'): Promise<void> => send(node, 'PUT', `${tenant}/collections/c/keys/${key}`, { data: 1 })
  /** The change, and the watchers of `TOP/web` that it concerns. */
  const cases: Record<string, [(top: string) => Promise<void>, string]> = {
    nothing: [async () => {}, ''],
    put: [(top) => put(own(top)), 'tenant collection own inherit'],
    replaced: [(top) => put(own(top)), 'tenant collection own inherit'],
    delete: [(top) => send(node, 'DELETE', `${own(top)}/collections/c/keys/k`), 'tenant collection own inherit'],
    event: [(top) => send(node, 'POST', '/changes', { tenant: `${top}/web` }), 'tenant collection own inherit'],
    dropped: [(top) => send(node, 'DELETE', `${own(top)}/collections/c?recursive=true`), 'tenant collection own inherit'],
    created: [(top) => send(node, 'POST', `${own(top)}/collections`, { name: 'd' }), 'tenant inherit'],
    renamed: [(top) => send(node, 'PUT', own(top), { name: `${top}/www` }), 'tenant collection own inherit'],
    child: [(top) => send(node, 'POST', `${own(top)}%2Feu/collections`, { name: 'd' }), 'tenant'],
    orphan: [(top) => send(node, 'DELETE', `${own(top)}%2Feu`), 'tenant'],
    inherited: [(top) => put(`/tenants/${top}`, 'default'), 'collection inherit'],
    withdrawn: [(top) => send(node, 'DELETE', `/tenants/${top}/collections/c/keys/default`), 'collection inherit'],
    unshared: [(top) => send(node, 'DELETE', `/tenants/${top}/collections/c/sharing`), 'collection inherit'],
  }
  const ids: Record<string, string> = {}
  for (const top of Object.keys(cases)) {
    for (const name of [top, `${top}/web`, `${top}/web/eu`]) ids[name] = (await node.post('/tenants', { name })).body.id
    for (const path of [`/tenants/${top}`, own(top)]) await node.post(`${path}/collections`, { name: 'c' })
    await waitFor(async () => (await node.request('PUT', `/tenants/${top}/collections/c/sharing`)).status === 200, 'sharing')
    await put(`/tenants/${top}`, 'default')
    await put(own(top))
  }
  const since = await node.revision()
  for (const [top, [change]] of Object.entries(cases)) await change(top)
  const until = await trim(node)
  for (const top of ['nothing', 'replaced']) await put(own(top))
  const call = await openStreamCall(node.url)
  const watchers: Record<string, Omit<Scope, 'tenant'>> = {
    tenant: { descendants: true, inherits: false },
    collection: { collection: 'c', descendants: false, inherits: true },
    own: { collection: 'c', descendants: false, inherits: false },
    inherit: { descendants: false, inherits: true },
  }
  for (const [top, [, expected]] of Object.entries(cases)) {
    const concerned: string[] = []
    for (const [name, scope] of Object.entries(watchers)) {
      if (!await isEmptyGap(call, { ...scope, tenant: ids[`${top}/web`]! }, { since, until, children: 1 })) concerned.push(name)
    }
    t.equal(concerned.join(' '), expected, top)
  }
})

test('examines a gap that ends inside a write', async (t) => {
  const node = await startNode(t)
  const ids: string[] = []
  for (const name of ['quiet', 'busy']) {
    ids.push((await node.post('/tenants', { name })).body.id)
    await node.post(`/tenants/${name}/collections`, { name: 'c' })
  }
  const since = await node.revision()
  const change = { tenant: 'busy', collection: 'c', key: 'k' }
  await send(node, 'POST', '/changes', { changes: [{ ...change, data: 1 }, { ...change, type: 'delete' }] })
  await node.put('/cluster/settings', { historyChanges: 1 })
  await waitFor(() => node.app.database.firstRevision === since + 2, 'the history to be trimmed')
  const call = await openStreamCall(node.url)
  const gap = { since, until: since + 1, children: 0 }
  for (const inherits of [false, true]) {
    const results: boolean[] = []
    for (const tenant of ids) results.push(await isEmptyGap(call, { tenant, descendants: !inherits, inherits }, gap))
    t.strictSame(results, [true, false])
  }
})

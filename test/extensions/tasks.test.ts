import { once } from 'node:events'
import { gunzipSync } from 'node:zlib'
import fp from 'fastify-plugin'
import { test, type Test } from 'tap'
import type { Changewell } from '../../plugins/extensions/interface.ts'
import { withSecret } from '../auth/secured.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { named, startWith } from './support.ts'

async function start (t: Test) {
  let changewell!: Changewell
  const { node } = await startWith(t, [named('robot', async (app) => { changewell = app.changewell })])
  const follow = (options: Parameters<Changewell['changes']>[0]) => changewell.changes(options)[Symbol.asyncIterator]()
  return { node, changewell, follow }
}

test('gives each plugin its own name, also inside the plugins that it registers', async (t) => {
  const names: string[] = []
  const note = async (app: { changewell: Changewell }) => {
    app.changewell.whileLeader(() => { names.push(app.changewell.identity) })
  }
  await startWith(t, [
    fp(named('first', async (app) => { app.register(fp((inner) => note(inner))) })),
    fp(async (app) => { await app.register(Promise.resolve({ default: note })) }, { name: 'second' }),
    async (app) => { await app.register((inner, _options, done) => { void note(inner).then(() => done()) }) },
  ])
  await waitFor(() => names.length === 3, 'the tasks')
  t.strictSame(names.sort(), ['plugin:first', 'plugin:plugins[2]', 'plugin:second'])
})

test('names the plugin as the author, and applies schemas and freezes to it', async (t) => {
  const { node, changewell: { call } } = await start(t)
  await call('PUT', `${keysPath}/a`, { data: 1 })
  matches(t, await node.newest(1), [{ author: 'plugin:robot' }])
  await call('PUT', '/tenants/acme/collections/settings/schemas/a', { schema: { type: 'integer' } })
  await t.rejects(call('PUT', `${keysPath}/a`, { data: 'x' }), { code: 'SCHEMA_VIOLATED', statusCode: 422 })
  await t.rejects(call('PUT', `${keysPath}/a`, { data: 2 }, { 'if-none-match': '*' }), { code: 'PRECONDITION_FAILED' })
  await call('PUT', '/tenants/acme/freeze', { reason: 'sale' })
  await t.rejects(call('PUT', `${keysPath}/a`, { data: 2 }), { code: 'TENANT_FROZEN' })
})

test('runs the rollout of a plugin while roles are enforced', async (t) => {
  const { node, changewell: { call } } = await start(t)
  await node.post('/tenants', { name: 'acme/canary', ring: true })
  const admin = withSecret((await node.post('/auth/enable', {})).body.secret)
  await call('POST', '/imports', {
    changes: [{ tenant: 'acme', collection: 'settings', key: 'a', data: 1 }], stages: [{ ring: 'canary', seconds: 0 }],
  })
  await waitFor(async () => {
    await node.post('/tenants/acme%2Fcanary/consumers', { name: 'web', inherit: true, revision: await node.revision() }, admin)
    return (await node.get(`${keysPath}/a`, admin)).status === 200
  }, 'the last write')
  matches(t, (await node.get('/changes?tenant=acme&since=3', admin)).body.changes, [{ key: 'a', author: 'plugin:robot' }])
})

test('yields old and new changes in order, and ends with its signal', async (t) => {
  const { node, follow } = await start(t)
  await node.post('/changes', { changes: Array.from({ length: 250 }, (_, data) => ({ data })) })
  const stop = new AbortController()
  const changes = follow({ since: 2, signal: stop.signal })
  const seen = []
  while (seen.length < 250) seen.push((await changes.next()).value.data)
  t.strictSame(seen, [...Array(250).keys()])
  const next = changes.next()
  await node.put(`${keysPath}/a`, { data: 1 })
  matches(t, await next, { value: { revision: 253, key: 'a' } })
  const last = changes.next()
  await waitFor(() => node.app.feed.waiters.size === 1, 'the long poll')
  stop.abort()
  t.equal((await last).done, true)
  await waitFor(() => node.app.feed.waiters.size === 0, 'the end of the long poll')
})

test('fails if the followed tenant is replaced by another with its name', async (t) => {
  const { node, changewell } = await start(t)
  await t.rejects(async () => {
    for await (const { revision } of changewell.changes({ since: 1, tenant: 'acme' })) {
      if (revision !== 2) continue
      await node.delete('/tenants/acme?recursive=true')
      await node.post('/tenants', { name: 'acme' })
    }
  }, { code: 'TENANT_NOT_FOUND' })
})

test('fails if the history no longer has the next change', async (t) => {
  const { node, follow } = await start(t)
  await node.post('/changes', { changes: Array.from({ length: 1000 }, (_, data) => ({ data })) })
  await node.put('/cluster/settings', { historyChanges: 10 })
  await waitFor(async () => (await node.get('/changes?since=1')).status === 410, 'the trim')
  await t.rejects(follow({ since: 1 }).next(), { code: 'HISTORY_GONE' })
})

test('ends a feed without an error when the node stops', async (t) => {
  const { node, follow, changewell } = await start(t)
  const next = follow({ since: 2 }).next()
  await node.app.close()
  t.equal((await next).done, true)
  await t.rejects(changewell.call('GET', '/tenants'), /the node is closed/)
})

test('restarts a task with a growing delay, and ends it before the plugin closes', async (t) => {
  const events: string[] = []
  const { node, logs } = await startWith(t, [named('robot', async (app) => {
    app.addHook('onClose', async () => { events.push('closed') })
    app.changewell.whileLeader(async (signal) => {
      if (events.push('started') < 3) throw new Error('no receiver')
      await once(signal, 'abort')
      events.push('aborted')
    })
  })])
  await waitFor(() => events.length === 3, 'the third start')
  await node.app.close()
  t.strictSame(events.slice(3), ['aborted', 'closed'])
  matches(t, logs.filter(({ level }) => level >= 50), [200, 400].map((delayMs) => ({ plugin: 'robot', delayMs, err: { message: 'no receiver' } })))
})

test('stops a task that reopens its feed, and accepts calls until the plugin has closed', async (t) => {
  let opened = 0
  let saved: unknown
  const { node } = await startWith(t, [async (app) => {
    const { call, changes, whileLeader } = app.changewell
    app.addHook('onClose', async () => { saved = await call('PUT', `${keysPath}/last`, { data: 1 }) })
    whileLeader(async (signal) => {
      while (!signal.aborted && ++opened < 100) for await (const change of changes({ since: 0 })) app.log.debug(change)
    })
  }])
  await waitFor(() => opened === 1, 'the task')
  await node.app.close()
  matches(t, { opened, saved }, { opened: 1, saved: { revision: 3 } })
})

test('has the interface in the options and the hooks of a plugin with fastify-plugin', async (t) => {
  const names: string[] = []
  await startWith(t, [fp(named('shared', async (app) => {
    for (const inner of [async () => {}, fp(async () => {})]) {
      await app.register(inner, (parent) => ({ count: names.push(parent.changewell.identity) }))
    }
    app.addHook('onReady', async function () { names.push(this.changewell.identity) })
    app.addHook('onListen', async function () { names.push(this.changewell.identity) })
  }))])
  t.strictSame(names, Array(4).fill('plugin:shared'))
})

test('returns a binary response as bytes, and refuses a stream', async (t) => {
  const { changewell: { call } } = await start(t)
  t.match(gunzipSync(await call<Buffer>('GET', '/backup')).toString(), 'acme')
  await t.rejects(call('GET', '/changes', undefined, { accept: 'text/event-stream' }), /cannot read a stream/)
})

import { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode, type ApiResponse, type RequestHeaders, type TestNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { pass, refuse, startHook } from '../webhooks/hook.ts'

const policy = {
  identities: {
    root: { read: ['*'], write: ['*'], admin: true },
    deployer: { read: ['rights/staging', 'rights/production'], write: ['rights/production'] },
    blind: { read: ['rights/staging'], write: ['rights/production'] },
    outsider: { read: ['rights/production'], write: ['rights/production'] },
  },
}

/** Values as JSON text, by `collection/key`. */
type Values = Record<string, string>

/** A top-level tenant with the children `staging` and `production`. */
class Environments {
  readonly node: TestNode
  readonly top: string

  constructor (node: TestNode, top: string) {
    this.node = node
    this.top = top
  }

  call (method: 'GET' | 'POST' | 'PUT' | 'DELETE', url: string, body?: unknown, headers: RequestHeaders = {}): Promise<ApiResponse> {
    return this.node.request(method, url, body, { ...bearer('root'), ...headers })
  }

  name (child: string): string {
    return child === '' ? this.top : `${this.top}/${child}`
  }

  path (child: string, collection?: string): string {
    return `/tenants/${encodeURIComponent(this.name(child))}${collection === undefined ? '' : `/collections/${collection}`}`
  }

  /** Creates the tenant and the collections if necessary. */
  async put (child: string, values: Values): Promise<void> {
    await this.call('POST', '/tenants', { name: this.name(child) })
    for (const [name, text] of Object.entries(values)) {
      const [collection, key] = name.split('/') as [string, string]
      await this.call('POST', `${this.path(child)}/collections`, { name: collection })
      await this.call('PUT', `${this.path(child, collection)}/keys/${encodeURIComponent(key)}`, `{"data":${text}}`)
    }
  }

  async values (child: string): Promise<Values> {
    const { text } = await this.call('GET', `/snapshot?tenant=${this.name(child)}`)
    return Object.fromEntries(text.split('\n').filter((line) => line.startsWith('{"entry"')).flatMap((line) => {
      const { tenant, collection, key } = JSON.parse(line).entry
      return tenant === this.name(child) ? [[`${collection}/${key}`, line.slice(line.indexOf('"data":') + 7, -2)]] : []
    }))
  }

  promote (fields: object = {}, headers?: RequestHeaders): Promise<ApiResponse> {
    return this.call('POST', '/promotions', { from: this.name('staging'), to: this.name('production'), ...fields }, headers)
  }
}

test('promotions', async (t) => {
  const node = await startNode(t, files(t, { tokens: Object.keys(policy.identities), policy }).config)
  async function create (top: string, staging: Values, production: Values): Promise<Environments> {
    const environments = new Environments(node, top)
    for (const [child, values] of Object.entries({ '': {}, staging, production })) await environments.put(child, values)
    return environments
  }
  const summaryOf = ({ body }: ApiResponse): string[] => body.changes.map(({ type, collection, key }: Values) => (
    `${type} ${collection}/${key ?? ''}`))

  t.test('copies the exact text in one write that records its origin, and that one revert undoes', async (t) => {
    const staging = { 'config/big': '12345678901234567890.10', 'config/order': '{"b":1,"a":2}', 'config/same': '1', 'flags/new': 'true' }
    const production = { 'config/order': '{"a":2,"b":1}', 'config/same': '1', 'config/extra': '1', 'secrets/key': '"x"' }
    const acme = await create('exact', staging, production)
    await acme.put('staging/eu', { 'config/child': '1' })
    const before = node.app.database.revision
    const preview = await acme.promote({ dryRun: true })
    t.strictSame(summaryOf(preview), ['put config/big', 'put config/order', 'collection-create flags/', 'put flags/new'])
    t.match(preview.text, /"before":\{"a":2,"b":1\},"data":\{"b":1,"a":2\}/)
    const promotedFrom = { tenant: 'exact/staging', revision: before }
    const kept = [{ collection: 'config', key: 'extra' }, { collection: 'secrets', key: 'key' }]
    matches(t, preview.body, { previous: before, revision: before, promotedFrom, unchanged: 1, keptCount: 2, kept })
    t.strictSame(await acme.values('production'), production)

    const done = await acme.promote({ plan: preview.body.plan, message: 'Release 42' })
    t.strictSame(done.body, { ...preview.body, revision: before + 4 })
    t.strictSame(await acme.values('production'), { ...production, ...staging })
    const { changes } = (await acme.call('GET', `${acme.path('production')}/history?limit=4`)).body
    matches(t, changes, Array(4).fill({ promotedFrom, message: 'Release 42', author: 'root', previous: before }))
    await acme.call('POST', `${acme.path('production')}/revert`, { revision: done.body.previous })
    t.strictSame(await acme.values('production'), production)
  })

  t.test('promotes a collection or chosen keys, and deletes only on request', async (t) => {
    const acme = await create('scope', { 'a/1': '1', 'a/2': '2', 'b/1': '1' }, { 'a/3': '3', 'a/4': '4', 'c/1': '1' })
    for (const [fields, expected] of [
      [{ collection: 'a' }, ['put a/1', 'put a/2']],
      [{ collection: 'a', delete: true }, ['put a/1', 'put a/2', 'delete a/3', 'delete a/4']],
      [{ collection: 'a', keys: ['3', '2', '2'] }, ['put a/2']],
      [{ collection: 'a', keys: ['3', '2', 'none'], delete: true }, ['put a/2', 'delete a/3']],
      [{ delete: true }, ['put a/1', 'put a/2', 'delete a/3', 'delete a/4', 'collection-create b/', 'put b/1', 'delete c/1']],
    ] as const) t.strictSame(summaryOf(await acme.promote({ ...fields, dryRun: true })), expected)
    for (const [fields, problem] of [
      [{ collection: 'c', delete: true }, { code: 'COLLECTION_NOT_FOUND', tenant: 'scope/staging' }],
      [{ collection: 'a', keys: ['1', 'typo'] }, { code: 'KEY_NOT_FOUND', key: 'typo' }],
      [{ to: 'scope/typo' }, { code: 'TENANT_NOT_FOUND', pointer: '/to' }],
      [{ keys: ['1'] }, { code: 'INVALID_FIELD', field: '/collection' }],
      [{ collection: 'a', keys: [] }, { code: 'INVALID_FIELD', field: '/keys' }],
      [{ collection: 'a', keys: ['..'] }, { code: 'INVALID_FIELD', field: '/keys/0' }],
    ] as const) matches(t, (await acme.promote(fields)).body, problem)
  })

  t.test('makes only the previewed changes, and accepts a retry', async (t) => {
    const acme = await create('plans', { 'c/a': '1', 'c/same': '1' }, { 'c/a': '0', 'c/same': '1' })
    const preview = async (): Promise<string> => (await acme.promote({ dryRun: true, delete: true })).body.plan
    for (const [child, values] of [
      ['staging', { 'c/a': '2' }], ['staging', { 'c/new': '1' }], ['production', { 'c/a': '5' }], ['production', { 'c/same': '2' }],
      ['production', { 'c/extra': '1' }],
    ] as const) {
      const plan = await preview()
      await acme.put(child, values)
      const { revision } = node.app.database
      matches(t, (await acme.promote({ plan, delete: true })).body, { code: 'PLAN_OUTDATED' }, `${child} ${JSON.stringify(values)}`)
      t.equal(node.app.database.revision, revision)
    }
    const plan = await preview()
    await acme.put('', { 'other/key': '1' })
    const { revision } = (await acme.promote({ plan, delete: true })).body
    matches(t, (await acme.promote({ plan, delete: true })).body, { previous: revision, revision, changes: [] })

    await acme.put('staging', { 'c/a': '3' })
    const withdrawn = await preview()
    await acme.put('staging', { 'c/a': '2' })
    matches(t, (await acme.promote({ plan: withdrawn, delete: true })).body, { code: 'PLAN_OUTDATED' }, 'the target lacks the previewed value')
    matches(t, (await acme.promote({}, { 'idempotency-key': 'k' })).body, { code: 'INVALID_FIELD', field: 'idempotency-key' })
  })

  t.test('calls hooks also in a dry run, and overwrites no value that changes meanwhile', async (t) => {
    const acme = await create('hooks', { 'c/a': '1', 'bad/a': '1' }, { 'c/a': '0' })
    let interfere = false
    const hook = await startHook(t, async (response, call) => {
      if (interfere) {
        interfere = false
        await acme.put('production', { 'c/a': '9' })
      }
      const answer = call.body.then.some(({ collection }) => collection === 'bad') ? refuse('no') : pass
      answer(response, call)
    })
    await acme.call('PUT', '/cluster/settings', { webhooks: [{ name: 'names', url: hook.url, tenant: 'hooks/production' }] })
    for (const dryRun of [true, false]) matches(t, (await acme.promote({ dryRun })).body, { code: 'WRITE_REJECTED' })
    t.strictSame(await acme.values('production'), { 'c/a': '0' })
    const { plan } = (await acme.promote({ collection: 'c', dryRun: true })).body
    interfere = true
    matches(t, (await acme.promote({ collection: 'c', plan, dryRun: true })).body, { code: 'PLAN_OUTDATED' })
    await acme.call('PUT', '/cluster/settings', { webhooks: [] })
  })

  t.test('checks the schemas of the target, also for a collection that it creates', async (t) => {
    const acme = await create('schemas', { 'c/good': '1', 'c/port': '"80"', 'd/port': '"80"' }, { 'c/other': '1' })
    await acme.put('', { 'd/other': '1' })
    for (const path of [acme.path('production', 'c'), acme.path('', 'd')]) {
      await acme.call('PUT', `${path}/schemas/port?force=true`, { schema: { type: 'integer' } })
    }
    const violations = ['c', 'd'].map((collection) => ({ tenant: 'schemas/production', collection, key: 'port', rule: 'type' }))
    for (const dryRun of [true, false]) matches(t, (await acme.promote({ dryRun })).body, { code: 'SCHEMA_VIOLATED', violations })
    t.strictSame(await acme.values('production'), { 'c/other': '1' })
  })

  t.test('moves the overrides of a canary up, and never deletes the other keys', async (t) => {
    const acme = await create('canary', {}, { 'c/a': '1', 'c/b': '1', 'secrets/key': '1' })
    await acme.put('production/canary', { 'c/a': '2' })
    const from = 'canary/production/canary'
    matches(t, (await acme.promote({ from, delete: true })).body, { code: 'INVALID_FIELD', field: '/delete' })
    matches(t, (await acme.promote({ from, collection: 'c', keys: ['b'] })).body, { code: 'KEY_NOT_FOUND' })
    matches(t, (await acme.promote({ from })).body, { keptCount: 0, changes: [{ key: 'a', before: 1, data: 2 }] })
    t.strictSame(await acme.values('production'), { 'c/a': '2', 'c/b': '1', 'secrets/key': '1' })
  })

  t.test('copies no inherited value, and shows the defaults of the target', async (t) => {
    const acme = await create('defaults', { 'c/a': '2' }, { 'c/b': '3', 'd/a': '3' })
    await acme.put('', { 'c/a': '1', 'c/b': '1', 'c/c': '1', 'd/a': '1' })
    const previewed = async (fields = {}): Promise<object[]> => (
      await acme.promote({ delete: true, dryRun: true, ...fields })).body.changes
    const place = { tenant: 'defaults/production', collection: 'c' }
    t.strictSame((await previewed())[0], { type: 'put', ...place, key: 'a', data: 2 }, 'a private value of the parent stays hidden')
    for (const collection of ['c', 'd']) await acme.call('PUT', `${acme.path('', collection)}/sharing`)
    t.strictSame(await previewed({ collection: 'c' }), [
      { type: 'put', ...place, key: 'a', inheritedFrom: 'defaults', inherited: 1, data: 2 },
      { type: 'delete', ...place, key: 'b', inheritedFrom: 'defaults', inherited: 1, before: 3 },
    ])
    matches(t, await previewed({ collection: 'd' }), [{ type: 'delete', key: 'a' }], 'the source only inherits the collection')
  })

  t.test('needs the right to read both tenants, and does not reveal what exists', async (t) => {
    const acme = await create('rights', { 'c/a': '1' }, {})
    for (const [identity, fields, pointer] of [
      ['blind', {}, '/to'], ['outsider', {}, '/from'], ['outsider', { from: 'rights/none' }, '/from'], ['outsider', { collection: 'none' }, '/from'],
      ['deployer', { from: 'rights/production', to: 'rights/staging' }, '/to'],
    ] as const) matches(t, (await acme.promote(fields, bearer(identity))).body, { code: 'FORBIDDEN', pointer })
    const back = await acme.promote({ from: 'rights/production', to: 'rights/staging', delete: true, dryRun: true }, bearer('deployer'))
    t.strictSame([back.body.changes.length, back.body.skippedChecks[0]], [1, 'validation hooks'], 'a dry run needs only read')
    t.equal((await acme.promote({}, bearer('deployer'))).body.changes.length, 2)
  })

  t.test('leaves keys alone whose schema has "x-promote": false in either tenant or in an ancestor', async (t) => {
    const acme = await create('own', { 'c/db.host': '1', 'c/a': '1', 'c/b': '1', 'c/d': '1' }, { 'c/db.host': '2', 'c/db.port': '2' })
    await acme.call('POST', `${acme.path('')}/collections`, { name: 'c' })
    for (const [child, pattern, promotes] of [['', 'db.*', false], ['staging', 'a', false], ['production', 'b', false], ['', '*', true]] as const) {
      t.equal((await acme.call('PUT', `${acme.path(child, 'c')}/schemas/${pattern}`, { schema: { 'x-promote': promotes } })).status, 200)
    }
    matches(t, (await acme.promote({ collection: 'c', keys: ['db.host'] })).body, { changes: [], excludedCount: 1 })
    const { excluded } = (await acme.promote({ delete: true })).body
    t.strictSame(excluded, ['a', 'b', 'db.host', 'db.port'].map((key) => ({ collection: 'c', key })))
    t.strictSame(await acme.values('production'), { 'c/d': '1', 'c/db.host': '2', 'c/db.port': '2' })
  })

  t.test('makes random tenants equal, and a revert undoes it', async (t) => {
    // UTF-8 and UTF-16 sort the last two keys differently.
    const names = ['a', 'b'].flatMap((collection) => ['a', 'a b', 'ab', 'é', '\uff5e', '😀'].map((key) => `${collection}/${key}`))
    for (const seed of seeds(10)) {
      const random = new Random(seed)
      const pick = (): Values => Object.fromEntries(names.filter(() => random.chance(0.6)).map((name) => [name, random.pick(['1', '1.0', '2'])]))
      const [staging, production, deletes] = [pick(), pick(), random.chance(0.5)]
      const acme = await create(`random-${seed}`, staging, production)
      const { unchanged, keptCount, previous } = (await acme.promote({ delete: deletes })).body
      t.strictSame([await acme.values('production'), unchanged, keptCount], [
        { ...deletes ? {} : production, ...staging },
        names.filter((name) => name in staging && staging[name] === production[name]).length,
        deletes ? 0 : names.filter((name) => name in production && !(name in staging)).length,
      ], `seed ${seed}`)
      await acme.call('POST', `${acme.path('production')}/revert`, { revision: previous })
      t.strictSame(await acme.values('production'), production)
    }
  })

  t.test('limits the changes and the list of kept keys, but not the size of the tenants', async (t) => {
    const acme = await create('large', { 'c/first': '1' }, { 'c/extra': '1' })
    const changes = Array.from({ length: 10_000 }, (_, number) => ({ tenant: 'large/staging', collection: 'c', key: `k${number}`, data: number }))
    await acme.call('POST', '/imports', { changes })
    matches(t, (await acme.promote()).body, { code: 'PROMOTION_TOO_LARGE', limit: '10000 changes' })
    const back = (await acme.promote({ from: 'large/production', to: 'large/staging', dryRun: true })).body
    t.strictSame([back.changes.length, back.keptCount, back.kept.length], [1, 10_001, 1000])
    await acme.promote({ collection: 'c', keys: ['first'] })
    matches(t, (await acme.promote()).body, { unchanged: 1, changes: Array(10_000).fill({ type: 'put' }) })
  })
})

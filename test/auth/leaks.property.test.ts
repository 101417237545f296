/*
 * An administrator creates, renames, deletes and reverts tenants at random. Limited users then call every route of the
 * OpenAPI document. Names, keys, values, tags and messages are unique words, so the test finds them in any response.
 */
import assert from 'node:assert/strict'
import { Agent, request as httpRequest } from 'node:http'
import { test, type Test } from 'tap'
import { keyOf, type ItemName } from '../../formats/mark/item.ts'
import { emptyState, encodeState, type MarkEntry } from '../../formats/mark/state.ts'
import { startNode } from '../support/node.ts'
import { routesOf, type DescribedRoute } from '../support/openapi.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'
import { bearer, files } from './files.ts'
import { covers, Knowledge, secretsIn, type FeedChange } from './knowledge.ts'
import { randomRequest, type Request, type Values } from './random-requests.ts'

const users = {
  owner: { read: ['a'], write: ['a'], approve: ['a'] },
  child: { read: ['a/a', 'b/a'], write: ['a/a', 'b'] },
  writer: { read: ['a'], write: ['*'], approve: ['*'] },
}
type User = keyof typeof users
const identities = { ...users, admin: { read: ['*'], write: ['*'], admin: true } }

interface Response {
  status: number
  /** Headers and body. */
  text: string
  /** Undefined unless the body is one JSON document. */
  body: any
}

interface Proposal {
  tenants: Array<{ name: string, id: string | undefined }>
  /** All its words. */
  secrets: string[]
  message?: string
}

class Run {
  readonly #random: Random
  readonly #url: string
  readonly #knowledge = new Knowledge()
  readonly #agent = new Agent({ keepAlive: true })
  #secrets = 0
  /** The last receipt of each user, and the text of its outcome. Anyone with a receipt may read this outcome. */
  readonly #receipts = new Map<User, { id: string, text: string }>()
  readonly #proposals: Proposal[] = []

  constructor (t: Test, url: string, seed: number) {
    this.#url = url
    this.#random = new Random(seed)
    t.teardown(() => this.#agent.destroy())
  }

  /** Makes a random change as the administrator. The node may reject it. */
  async change (): Promise<void> {
    const random = this.#random
    const { tenants, changes } = this.#knowledge
    const write = (method: string, url: string, body?: object): Promise<Response> => (
      this.#send('admin', { method, url, body, headers: { 'changewell-message': this.#secret('message') } }))
    const pathOf = (name: string): string => `/tenants/${encodeURIComponent(name)}`
    const fill = async (tenant: string): Promise<void> => {
      const collection = random.chance(0.8) ? 'c' : this.#secret('collection')
      const key = random.chance(0.8) ? 'k' : this.#secret('key')
      await write('POST', `${pathOf(tenant)}/collections`, { name: collection })
      await write('POST', '/changes', { tenant, collection, key, data: this.#secret('value'), tags: [this.#secret('tag')] })
      await write('PUT', `${pathOf(tenant)}/collections/${collection}/schemas/*`, { schema: true })
    }
    const create = async (parents: string[]): Promise<void> => {
      const name = [...parents, this.#segment()].join('/')
      await write('POST', '/tenants', { name })
      await fill(name)
    }
    const name = random.pick([...tenants.values()])?.name
    const parents = name?.split('/').slice(0, -1) ?? []
    await random.weighted<() => Promise<unknown>>(name === undefined
      ? [[1, () => create([])]]
      : [
          [2, () => create([])],
          [3, () => create([parents[0] ?? name])],
          [2, () => fill(name)],
          [4, async () => {
            const renamed = [...parents, this.#segment()].join('/')
            await write('PUT', pathOf(name), { name: renamed })
            await fill(renamed)
          }],
          [parents.length > 0 ? 6 : 1, () => write('DELETE', `${pathOf(name)}?recursive=true`)],
          [2, () => write('DELETE', `${pathOf(name)}/collections/c?recursive=true`)],
          [1, () => write('DELETE', `${pathOf(name)}/collections/c/keys/k`)],
          [3, () => {
            const { tenant = name, revision } = random.pick(changes)
            return write('POST', `${pathOf(tenant)}/revert`, { revision })
          }],
          [1, () => write('POST', `/changes/${random.pick(changes).revision}/undo`, {})],
        ])()
    await this.#catchUp()
  }

  /** Returns true if the route requires a role that no user has. */
  async isClosed ({ method, path }: DescribedRoute): Promise<boolean> {
    const { status, body } = await this.#send('writer', { method, url: path.replaceAll(/[{}]/g, '') })
    return status === 403 && ['admin', 'metrics', 'audit'].includes(body.role)
  }

  /** Sends a random request, and checks the response. */
  async call (user: User, route: DescribedRoute): Promise<Response> {
    const values = this.#values(user)
    if (route.path.startsWith('/tokens')) {
      await this.#send(user, { method: 'POST', url: '/tokens', body: { name: user, ...users[user] } })
      Object.assign(values, { propose: undefined, approve: undefined, audit: false })
      Object.assign(values, users[user], { name: route.path === '/tokens' ? `t${this.#secrets}` : user, admin: false, metrics: false })
    }
    if (route.operation.operationId === 'replaceMark') values.ifVersion = 0
    if (route.path === '/leases') Object.assign(values, { ttlSeconds: 3600, after: undefined })
    if (route.path.startsWith('/leases/')) values.id = await this.#leaseWithKey(user, values)
    const isAboutProposal = /^\/(proposals|rollouts)\/\{id\}/.test(route.path)
    if (isAboutProposal) values.id = await this.#proposalFor(user, route.path)
    if (route.path === '/imports') {
      const { tenant, collection, key, data } = values
      const kinds = [{ key, data }, { type: 'collection-update', pattern: '*', schema: false }, { type: 'collection-delete' }]
      values.changes = [{ tenant, collection, ...this.#random.pick<object>(kinds) }]
    }
    // A report shows its words to all readers of the tenant, so they must not be secrets.
    if (route.operation.operationId === 'reportConsumer') values.name = user
    if (route.path === '/verdicts') Object.assign(values, await this.#judgedWrite(values))
    const marks = route.operation.operationId === 'listLeftOut' ? await this.#markEverything() : []
    const request = randomRequest(this.#random, route, values)
    const known = decodeURIComponent(JSON.stringify(request)) + (this.#receipts.get(user)?.text ?? '')
    const allowed = [this.#knowledge.secretsOf(users[user]), new Set(secretsIn(known))]
    const response = await this.#send(user, request)
    let { text } = response
    if (response.status === 202 && 'id' in response.body) {
      await this.#remember(response.body.id)
    } else if (response.status === 202) {
      const id = response.body.receipt
      await waitFor(async () => {
        const outcome = await this.#send(user, { method: 'GET', url: `/receipts/${id}` })
        text += outcome.text
        this.#receipts.set(user, { id, text })
        return outcome.body.state !== 'pending'
      }, 'the outcome')
    }
    if (route.method !== 'GET' && response.status < 300) {
      await this.#catchUp()
      allowed.push(this.#knowledge.secretsOf(users[user]))
    }
    // A rollout would write in the background.
    if (isAboutProposal) await this.#send('admin', { method: 'POST', url: `/rollouts/${values.id}/abort`, body: {} })
    if (route.operation.operationId === 'finishRollout' && response.status < 300) await this.#preventUndo(response.body)
    // After a rename, the roles on the new name count.
    const isReadable = ({ name, id = '' }: Proposal['tenants'][number]): boolean => (
      covers(users[user].read, this.#knowledge.tenants.get(id)?.name ?? name))
    const visible = this.#proposals.filter(({ tenants }) => tenants.every(isReadable))
    allowed.push(new Set(visible.flatMap(({ secrets }) => secrets)))
    // The message of a rollout is for the readers of each changed tenant, like that of its last write.
    if (route.operation.operationId === 'listTenantRollouts') {
      const reaching = this.#proposals.filter(({ tenants }) => tenants.some(isReadable))
      allowed.push(new Set(reaching.flatMap(({ message }) => message ?? [])))
    }
    const context = `${user}: ${JSON.stringify(request)}\n${text}`
    assert.ok(response.status < 500, context)
    assert.deepEqual(secretsIn(text).filter((secret) => !allowed.some((set) => set.has(secret))), [], `leak to ${context}`)
    if (route.method === 'GET') await this.#assertComplete(user, route, request, response, context)
    for (const url of marks) await this.#send('admin', { method: 'DELETE', url })
    return response
  }

  /** Stores marks from which each item differs. Returns their URLs. */
  async #markEverything (): Promise<string[]> {
    const tenants = [...this.#knowledge.tenants.values()]
    const urls: string[] = []
    for (const top of tenants.filter(({ path }) => path.length === 1)) {
      const own = tenants.filter(({ path }) => path[0] === top.path[0])
      const items = own.flatMap(({ name: tenant, collections }): ItemName[] => [
        { tenant },
        ...[...collections].flatMap(([collection, keys]) => [
          { tenant, collection },
          { tenant, collection, pattern: '*' },
          ...[...keys.keys()].map((key) => ({ tenant, collection, key })),
        ]),
      ])
      const entries = new Map<string, MarkEntry>(items.map((item) => [keyOf(item), ['other']]))
      const url = `/tenants/${encodeURIComponent(top.name)}/marks/git`
      await this.#send('admin', { method: 'DELETE', url })
      const body = { ifVersion: 0, parts: [encodeState({ ...emptyState(), entries })] }
      assert.equal((await this.#send('admin', { method: 'PUT', url, body })).status, 200)
      urls.push(url)
    }
    return urls
  }

  /** Returns the id of a proposal or rollout that fits a route. The user may be unable to read its tenants. */
  async #proposalFor (user: User, path: string): Promise<number> {
    const random = this.#random
    const post = (identity: string, url: string, body: object): Promise<Response> => this.#send(identity, { method: 'POST', url, body })
    const names = [...this.#knowledge.tenants.values()].map(({ name }) => name).filter((name) => !name.endsWith('/ring'))
    const readable = names.filter((name) => covers(users[user].read, name))
    const tenants = Array.from({ length: random.pick([1, 1, 2]) }, () => random.pick(random.chance(0.7) ? readable : names) ?? 'a')
    const isRollout = path.startsWith('/rollouts')
    if (isRollout) await post('admin', '/tenants', { name: `${tenants[0]}/ring`, ring: true })
    const { status, body } = await post(/withdraw|renew/.test(path) ? user : 'admin', '/imports', {
      changes: tenants.map((tenant) => ({ tenant, collection: 'c', key: 'k', data: this.#secret('value') })),
      message: this.#secret('message'),
      ...isRollout ? { stages: [{ ring: 'ring', seconds: 60 }] } : { propose: true },
    })
    await this.#catchUp()
    if (status !== 202) return 1 + random.below(this.#proposals.length + 1)
    await this.#remember(body.id)
    if (path.endsWith('/resume')) await post('admin', `/rollouts/${body.id}/pause`, {})
    return body.id
  }

  /** If a consumer rejects a finished rollout, the cluster undoes it in the background, unless a write follows. */
  async #preventUndo ({ tenants }: { tenants: string[] }): Promise<void> {
    const changes = tenants.map((tenant) => ({ tenant, collection: 'c', key: 'k', data: this.#secret('value') }))
    await this.#send('admin', { method: 'POST', url: '/imports', body: { changes } })
    await this.#catchUp()
  }

  /** Returns the fields of a verdict. Consumers in the tenant and in another one reject the write, so it names them. */
  async #judgedWrite ({ tenant }: Values): Promise<Values> {
    const random = this.#random
    const { changes, tenants } = this.#knowledge
    const other = random.pick([...tenants.values()])?.name ?? 'a'
    for (const reference of [String(tenant), other]) {
      const rejected = { revision: changes.length, reason: 'Why not' }
      // The consumer must not fall silent between the request of a user and that of the administrator.
      const body = { name: 'web', inherit: true, revision: 0, rejected, intervalSeconds: 3600 }
      await this.#send('admin', { method: 'POST', url: `/tenants/${encodeURIComponent(reference)}/consumers`, body })
    }
    const references = random.chance(0.8) ? [tenant] : [tenant, other]
    const until = changes.length
    return { tenants: references.map(String), since: random.pick([0, until]), until, habits: undefined }
  }

  async #remember (id: number): Promise<void> {
    const { body, text } = await this.#send('admin', { method: 'GET', url: `/proposals/${id}` })
    const tenants = body.tenants.map((name: string) => ({ name, id: this.#knowledge.tenant(name)?.path.at(-1) }))
    this.#proposals.push({ tenants, secrets: secretsIn(text), message: body.message })
  }

  /** Returns a lease of the user. It has a key if the user may write the key. */
  async #leaseWithKey (user: User, { tenant, collection, key }: Values): Promise<string> {
    const { id: lease } = (await this.#send(user, { method: 'POST', url: '/leases', body: { ttlSeconds: 3600 } })).body
    await this.#send(user, { method: 'POST', url: '/changes', body: { tenant, collection, key, lease } })
    await this.#catchUp()
    return lease
  }

  /** A user who can read the requested tenant gets the same data as the administrator. */
  async #assertComplete (
    user: User, { operation }: DescribedRoute, request: Request & { parameters: Values }, response: Response,
    context: string
  ): Promise<void> {
    const { read } = users[user]
    const { tenant, parent, deleted, limit } = request.parameters
    const reference = String(tenant ?? parent)
    const name = this.#knowledge.tenant(reference)?.name
    // A proposal of a readable tenant can also change a hidden one.
    if (operation.tags?.includes('proposals') === true) return
    if (operation.operationId === 'getKeyHistory') {
      if (!covers(read, name ?? reference) || limit !== undefined) return
      const all: FeedChange[] = (await this.#send('admin', request)).body.changes ?? []
      const visible = all.filter(({ revision }) => this.#knowledge.maySee(read, this.#knowledge.changes[revision - 1]!))
      assert.deepEqual(response.body.changes ?? [], visible, `wrong history for ${context}`)
    } else if (operation.operationId === 'getTenantHistory') {
      if (!covers(read, name ?? reference) || limit !== undefined) return
      const revisionsOf = ({ body }: Response): number[] => (
        body.changes?.map(({ revision }: FeedChange) => revision) ?? [])
      const all = await this.#send('admin', request)
      const visible = revisionsOf(all).filter((at) => this.#knowledge.maySee(read, this.#knowledge.changes[at - 1]!))
      // The page of the user can reach further back.
      const found = revisionsOf(response).filter((at) => at >= (all.body.next ?? 0) || visible.includes(at))
      assert.deepEqual(found, visible, `wrong history for ${context}`)
    } else if (covers(read, name) && deleted !== true) {
      // A snapshot has all keys if the state that it is compared to is hidden.
      const hasAllKeys = response.status === 200 && !response.text.includes('"changedOnly"')
      const url = hasAllKeys ? request.url.replace(/comparedTo=\d+&?/, '') : request.url
      const { status, text } = await this.#send('admin', { ...request, url })
      assert.deepEqual([response.status, secretsIn(response.text)], [status, secretsIn(text)], `missing data for ${context}`)
    }
  }

  /** Returns values around one earlier change, mostly one whose tenant had a readable name and has lost it since. */
  #values (user: User): Values {
    const random = this.#random
    const { changes, tenants } = this.#knowledge
    const own = changes.filter(({ tenant }) => covers(users[user].read, tenant))
    const renames = changes.filter(({ type, tenant }) => type === 'tenant-rename' && !covers(users[user].read, tenant))
    const lost = own.filter(({ path, revision, tenant }) => tenants.get(path.at(-1)!)?.name !== tenant &&
      renames.some((rename) => rename.revision > revision && path.includes(rename.data.id)))
    const change = random.pick(random.weighted([[lost.length && 5, lost], [own.length && 4, own], [1, changes]]))
    const { revision, timestamp } = random.chance(0.6) ? change : random.pick(changes)
    const { tenant: name = 'a', path, collection = 'c', key = 'k' } = change
    const tenant = random.chance(0.75) ? name : path.at(-1) ?? name
    const sometimes = (value: unknown): unknown => random.chance(0.3) ? value : undefined
    return {
      tenant,
      parent: tenant,
      from: random.pick([tenant, random.pick(changes).tenant ?? name]),
      to: tenant,
      keys: [key],
      collection,
      key,
      revision,
      at: sometimes(timestamp),
      name: random.pick(['c', `${name}/a`, name.replace(/[^/]+$/, this.#segment())]),
      id: this.#receipts.get(user)?.id ?? 'none',
      data: this.#secret('value'),
      tags: [this.#secret('tag')],
      message: this.#secret('message'),
      since: random.pick([0, revision]),
      'last-event-id': revision,
      before: revision + 1,
      startedAt: revision,
      tag: sometimes(`tag~${random.below(this.#secrets)}`),
      author: sometimes('admin'),
      after: sometimes('a'),
      prefix: sometimes('k'),
      ttlSeconds: random.chance(0.3) ? 3600 : undefined,
      lease: undefined,
      description: undefined,
      plan: undefined,
      stages: undefined,
      reason: 'Why not',
      'changewell-emergency': 'Why not',
      pattern: '*',
      // The violations of the last schema contain stored values.
      schema: random.pick([true, true, { type: 'null' }]),
      force: false,
      ifRevision: sometimes(revision),
      // Long polls would wait.
      block: 0,
      prefer: 'wait=0',
      'changewell-rights': undefined,
      'idempotency-key': `key-${random.below(1000)}`,
    }
  }

  #secret (kind: string): string {
    return `${kind}~${++this.#secrets}`
  }

  #segment (): string {
    return this.#random.weighted([[5, 'a'], [1, 'b'], [4, this.#secret('tenant')]])
  }

  async #catchUp (): Promise<void> {
    const url = `/changes?since=${this.#knowledge.changes.length}&limit=1000`
    for (const change of (await this.#send('admin', { method: 'GET', url })).body.changes) this.#knowledge.add(change)
  }

  /** Reuses connections, which the fast path requires. Reads a stream until it has reached the newest change. */
  #send (identity: string, { method, url, headers, body }: Request): Promise<Response> {
    const all = { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers, ...bearer(identity) }
    return new Promise((resolve, reject) => {
      httpRequest(this.#url + url, { method, headers: all, agent: this.#agent }, (response) => {
        const isJson = /[/+]json/.test(response.headers['content-type'] ?? '')
        let text = ''
        response.setEncoding('utf8').on('data', (chunk: string) => {
          text += chunk
          if (!isJson && text.includes('"atEnd":true')) response.destroy()
        })
        response.on('error', reject).on('close', () => resolve({
          status: response.statusCode!, text: `${JSON.stringify(response.headers)}\n${text}`, body: isJson && text !== '' ? JSON.parse(text) : undefined,
        }))
      }).on('error', reject).end(body === undefined ? undefined : JSON.stringify(body))
    })
  }
}

test('no route reveals hidden data after random renames, deletions and reverts', async (t) => {
  const { config } = files(t, { tokens: Object.keys(identities), policy: { identities } })
  const routes: DescribedRoute[] = []
  const served = new Set<DescribedRoute>()
  for (const seed of seeds(4)) {
    await t.test(`seed ${seed}`, async (t) => {
      // With even seeds, the feed is read from disk.
      const node = await startNode(t, { ...config, ...(seed % 2 === 0 ? { feedTailBytesMax: 1 } : {}) })
      const run = new Run(t, node.url, seed)
      if (routes.length === 0) {
        for (const route of routesOf((await node.get('/openapi.json')).body)) if (!await run.isClosed(route)) routes.push(route)
        // Most writes come last, because they delete data. A patch needs an existing key.
        const rank = ({ method }: DescribedRoute): number => ({ GET: 0, PATCH: 1 })[method] ?? 2
        routes.sort((a, b) => rank(a) - rank(b))
      }
      for (let round = 0; round < 3; round++) {
        for (let count = 0; count < 15; count++) await run.change()
        for (const route of routes) {
          for (const user of Object.keys(users) as User[]) {
            for (let call = 0; call < callsOf(route); call++) {
              if ((await run.call(user, route)).status < 300) served.add(route)
            }
          }
        }
      }
      t.pass('every response contains only the data that its user may see')
    })
  }
  // Sign-in needs a password or an issuer, and reads no data.
  const untested = routes.filter((route) => !served.has(route) && !/^\/auth\/(sso\/|login)/.test(route.path)).map(({ method, path }) => `${method} ${path}`)
  t.strictSame(untested, [], 'each route got a valid request')
})

/** Routes that read the past get the most calls. Few random patches and imports are valid, so they get more, too. */
function callsOf ({ operation: { operationId, parameters, requestBody } }: DescribedRoute): number {
  if (operationId === 'patchKey' || operationId === 'promoteValues' || operationId === 'createToken') return 4
  if (operationId === 'importChanges' || operationId === 'listLeftOut') return 8
  return /"(revision|before|since)"/.test(JSON.stringify([parameters, requestBody])) ? 8 : 1
}

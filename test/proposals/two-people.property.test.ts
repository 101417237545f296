/*
 * People with random roles create and take over tokens, and call every route that can write. The test knows which
 * person has sent each request, whatever identity the node sees. It demands a justification for each change.
 */
import assert from 'node:assert/strict'
import { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { covers } from '../auth/knowledge.ts'
import { randomRequest, type Request, type Values } from '../auth/random-requests.ts'
import { withSecret, type Credentials } from '../auth/secured.ts'
import { startNode, type ApiResponse, type TestNode } from '../support/node.ts'
import { routesOf, type DescribedRoute } from '../support/openapi.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'

const tenants = ['acme', 'acme/staging', 'acme/production', 'acme/production/canary']
const admin = bearer('admin')

interface Person {
  name: string
  rights: { read: string[], write: string[], propose: string[], approve: string[] }
  /** Includes the secrets of tokens that another person has taken over. */
  secrets: Credentials[]
}

interface Known {
  author: Person
  approver?: Person
  needsApproval: boolean
  changes: any[]
}

const seen = { direct: 0, approved: 0, staged: 0, undone: 0, selfApproval: 0, takeover: 0, consul: 0 }

class Run {
  readonly #node: TestNode
  readonly #random: Random
  readonly #people: Person[]
  readonly #proposals = new Map<number, Known>()
  readonly #tokens: string[] = []
  readonly #renames: Array<{ from: string, to: string }> = []
  readonly #approvedRevisions: number[] = []
  #revision: number

  constructor (node: TestNode, random: Random, people: Person[]) {
    this.#node = node
    this.#random = random
    this.#people = people
    this.#revision = node.app.database.revision
  }

  async step (routes: DescribedRoute[]): Promise<void> {
    const random = this.#random
    const values = this.#values()
    const author = this.#proposals.get(values.id as number)?.author
    const person = author !== undefined && random.chance(0.3) ? author : random.pick(this.#people)
    const { tenant, key, data, stages, id, revision } = values
    const changes = [{ tenant, collection: 'env', key, ...random.chance(0.8) ? { data } : { type: 'delete' } }]
    const post = (url: string, body: object): Request => ({ method: 'POST', url, body })
    const request = random.weighted<() => Request>([
      [12, () => (
        randomRequest(random, random.pick(routes), { ...values, changes, then: changes, else: changes, compare: [] }))],
      [1, () => ({ method: random.pick(['PUT', 'DELETE']), url: `/v1/kv/env/${key}${random.pick(['', '?recurse'])}`, body: '1' })],
      [3, () => post('/imports', { changes, propose: true, stages })],
      [4, () => post(`/proposals/${id}/approve`, {})],
      [1, () => post(`/changes/${revision}/undo`, {})],
      [1, () => post('/tokens', { name: `t${this.#tokens.length}`, ...random.pick([person, ...this.#people]).rights })],
      [1, () => post(`/tokens/${random.pick(this.#tokens)}/rotate`, {})],
      [1, () => post('/tenants/acme%2Fproduction%2Fcanary/consumers', { name: 'web', inherit: true, revision: this.#revision })],
    ])()
    const headers = { ...request.headers, ...random.pick(person.secrets) }
    const response = await this.#node.request(request.method as 'POST', request.url, request.body, headers)
    const context = `${person.name} ${JSON.stringify(person.rights)}: ${JSON.stringify(request)} -> ${response.text}`
    assert.ok(response.status !== 500, context)
    await this.#learn(person, request, response)
    const page = (await this.#node.get(`/changes?since=${this.#revision}&limit=1000`, admin)).body
    for (const change of page.changes) assert.ok(this.#isJustified(change, person), `${JSON.stringify(change)} after ${context}`)
    this.#revision = page.lastRevision
  }

  async #learn (person: Person, { url }: Request, { status, body }: ApiResponse): Promise<void> {
    if (url.startsWith('/v1/') && status === 403) seen.consul++
    if (url.endsWith('/approve') && body.code === 'PROPOSAL_REFUSED') seen.selfApproval++
    if (status >= 300) return
    if (body?.secret !== undefined) {
      person.secrets.push(withSecret(body.secret))
      if (this.#tokens.includes(body.name)) seen.takeover++
      else this.#tokens.push(body.name)
    }
    if (status === 202) {
      const { changes } = (await this.#node.get(`/proposals/${body.id}`, admin)).body
      this.#proposals.set(body.id, { author: person, needsApproval: body.needsApproval, changes })
    }
    if (!url.endsWith('/approve')) return
    this.#proposals.get(body.id)!.approver ??= person
    // Otherwise, it would depend on the speed of the machine whether the next request meets the stage.
    await waitFor(async () => {
      const { state, stages } = (await this.#node.get(`/proposals/${body.id}`, admin)).body
      return state !== 'running' || stages[0].state !== 'pending'
    }, 'the first stage')
  }

  #isJustified (change: any, person: Person): boolean {
    const canWrite = ({ rights }: Person): boolean => (
      covers(rights.write, change.type.startsWith('tenant-') ? change.tenant.replace(/\/?[^/]+$/, '') : change.tenant))
    if (change.type === 'tenant-rename') this.#renames.push({ from: change.data.previous, to: change.tenant })
    const known = this.#proposals.get(change.proposal ?? change.rollout ?? change.undoneProposal)
    if (known === undefined) {
      seen.direct++
      return canWrite(person)
    }
    // A rename aborts a rollout, which then deletes its overrides under the new name.
    const isAbort = change.message?.startsWith('Abort rollout') === true
    const names = (isAbort ? this.#renames : []).reduceRight<string[]>((all, { from, to }) => (
      [...all, all.at(-1)!.replace(to, from)]), [change.tenant])
    const hasTwoPeople = known.approver !== undefined && known.approver !== known.author && names.some((name) => (
      covers([...known.author.rights.propose, ...known.author.rights.write], name) &&
      covers(known.approver!.rights.approve, name)))
    const isUndo = change.undoneProposal !== undefined
    if (isUndo && canWrite(person)) return true
    if (!known.needsApproval) return !isUndo && canWrite(known.author)
    seen[isUndo ? 'undone' : change.lease === undefined ? 'approved' : 'staged']++
    if (!isUndo) this.#approvedRevisions.push(change.revision)
    // A put creates the collection in a ring, and the end of a rollout deletes its overrides.
    if (change.key === undefined || (change.type === 'delete' && change.lease !== undefined)) return hasTwoPeople
    const tenant = change.lease === undefined ? change.tenant : change.tenant.replace(/\/[^/]+$/, '')
    // An undo follows a rename of the tenant.
    const isShown = (shown: any): boolean => (
      isUndo ? shown.before === change.data : shown.tenant === tenant && shown.data === change.data)
    return hasTwoPeople && known.changes.some((shown) => shown.key === change.key && isShown(shown))
  }

  #values (): Values {
    const random = this.#random
    const tenant = random.pick([...tenants, 'acme/production', 'acme/production'])
    const revision = random.chance(0.5) ? this.#approvedRevisions.at(-1 - random.below(2)) : undefined
    const key = `k${random.below(8)}`
    const omitted = [
      'lease', 'ttlSeconds', 'keepPrevious', 'plan', 'at', 'tags', 'tag', 'description', 'ifRevision', 'if-match', 'if-none-match',
      'idempotency-key', 'collections', 'rejected', 'failed',
    ]
    return {
      ...Object.fromEntries(omitted.map((name) => [name, undefined])),
      'changewell-emergency': 'Why not',
      id: Math.max(1, this.#proposals.size - random.below(3)),
      tenant,
      from: random.pick(tenants),
      to: tenant,
      name: random.pick(['env', `${tenant}/new`, 'acme/renamed']),
      collection: 'env',
      key,
      keys: [key],
      data: random.below(1000),
      revision: revision ?? 1 + random.below(this.#revision),
      // Only production has a ring.
      stages: random.chance(tenant === 'acme/production' ? 0.7 : 0.1) ? [{ ring: 'canary', seconds: 0 }] : undefined,
      message: 'Change',
      reason: 'Why not',
      pattern: '*',
      schema: true,
      // A queued write would appear during the request of another person.
      ack: 'commit',
    }
  }
}

function randomPerson (random: Random, name: string): Person {
  const some = (): string[] => random.pick([[], ['acme'], ['acme'], ['acme'], ['acme/production'], ['acme/staging']])
  const write = random.pick([[], ['acme/staging'], ['acme/staging'], ['acme/production/canary']])
  return { name, rights: { read: ['acme'], write, propose: some(), approve: some() }, secrets: [bearer(name)] }
}

test('without write, data changes only through two people, or by the undo of their change', async (t) => {
  for (const seed of seeds(4)) {
    await t.test(`seed ${seed}`, async (t) => {
      const random = new Random(seed)
      const people = ['ann', 'bob', 'eve'].map((name) => randomPerson(random, name))
      // Only a writer can take over tokens, and could then pose as a second person.
      const lead = { read: ['acme'], write: ['acme'], propose: [], approve: ['acme'] }
      people.push(...['kim', 'lee'].slice(0, seed % 3).map((name) => ({ name, rights: lead, secrets: [bearer(name)] })))
      const identities = { admin: { read: ['*'], write: ['*'], admin: true }, ...Object.fromEntries(people.map(({ name, rights }) => [name, rights])) }
      const { config } = files(t, { tokens: Object.keys(identities), policy: { identities } })
      const node = await startNode(t, { ...config, consulTenant: 'acme/production' })
      await node.post('/imports', {
        changes: [
          ...tenants.map((tenant) => ({ type: 'tenant-create', tenant, ...tenant.endsWith('canary') && { ring: true } })),
          ...tenants.slice(0, 3).map((tenant) => ({ type: 'collection-create', tenant, collection: 'env' })),
          { type: 'collection-update', tenant: 'acme', collection: 'env', shared: true },
        ],
      }, admin)
      // The other routes need the role admin, or change no data. `step` creates the tokens.
      const routes = routesOf((await node.get('/openapi.json')).body).filter(({ method, path }) => (
        method !== 'GET' && !/^\/(auth|cluster|issuers|rules|health|tokens$)|\/recipients\//.test(path)))
      const run = new Run(node, random, people)
      for (let count = 0; count < 700; count++) await run.step(routes)
      t.pass('each change has a justification')
    })
  }
  t.strictSame(Object.entries(seen).filter(([, count]) => count === 0), [], `each case has occurred: ${JSON.stringify(seen)}`)
})

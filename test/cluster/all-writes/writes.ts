/* Scenarios without consumers. They continue while a node is down. */
import { randomUUID } from 'node:crypto'
import { basic, bearer } from '../../auth/files.ts'
import { newRecipient } from '../../sealed/keys.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { Headers } from './site.ts'
import { emergency, pathOf, type Scenario, type Team } from './team.ts'

const commit = { id: '9fceb02d0ae598e95dc970b74767f19372d61af8', url: 'https://git.example.com/commit/9fceb02d' }
const stages = [{ ring: '5%', seconds: 3600 }]

/** Returns the credentials of a CI job that a person has started for `commit`. */
async function jobOf ({ site }: Team): Promise<Headers> {
  const token = await site.issuer.sign({ sub: 'job', actor: 'dan', actor_id: '5', sha: commit.id, ref: 'refs/heads/main' })
  return { authorization: `Bearer ${token}` }
}

/** Creates another token if the response with the secret is lost. */
async function createToken (
  { site, tenant }: Team, creator: Headers, fields: object = {}
): Promise<{ name: string, headers: Headers }> {
  for (;;) {
    const name = randomUUID()
    const { secret } = await site.send('POST', '/tokens', { name, read: [tenant], write: [tenant], ...fields }, creator)
    if (secret !== undefined) return { name, headers: { authorization: `Bearer ${secret}` } }
  }
}

export const writes = {
  async * approval (team) {
    const { site, tenant } = team
    const mark = { tenant, kind: 'git', ifVersion: 0, parts: ['AAAA'] }
    const id = await team.propose([team.put('MODE', 'new')], { message: 'Release', commit, mark }, await jobOf(team))
    const approver = await createToken(team, bearer('bob'), { approve: [tenant] })
    yield
    await site.send('POST', `/proposals/${id}/approve`, {}, approver.headers)
    const { events } = await site.send('GET', `/proposals/${id}`)
    await site.send('POST', `/changes/${events.at(-1).revision}/undo`, {})
    await site.send('DELETE', `/proposals/${id}`)
  },

  async * closedProposals (team) {
    const { site } = team
    const rejected = await team.propose([team.put('A', 1)])
    const withdrawn = await team.propose([team.put('B', 1)])
    const outdated = await team.propose([team.put('C', 1)])
    const { revision } = await team.import([team.put('D', 1)])
    // This proposal stays open until it expires.
    await site.send('POST', `/changes/${revision}/undo`, { propose: true })
    yield
    await site.send('POST', `/proposals/${rejected}/reject`, { reason: 'Not now' }, bearer('bob'))
    await site.send('POST', `/proposals/${withdrawn}/withdraw`, {})
    await team.import([team.put('C', 2)])
    await team.until(outdated, 'outdated')
    await site.send('POST', `/proposals/${outdated}/renew`, {})
  },

  async * marks (team) {
    const { site, tenant, web, api } = team
    await team.import([team.put('A', 1)], { mark: { tenant, kind: 'git', ifVersion: 0, parts: ['AAAA'] }, commit })
    await site.send('PUT', `${pathOf(web)}/marks/folder`, { ifVersion: 0, parts: ['BBBB'] })
    await site.send('PUT', `${pathOf(api)}/marks/folder`, { ifVersion: 0, parts: ['BBBB'] })
    yield
    await site.send('DELETE', `${pathOf(api)}/marks/folder`)
    await site.send('PUT', `${pathOf(tenant)}/marks/git`, { ifVersion: 1, parts: ['CCCC'] })
    await team.write('PUT', pathOf(web), { name: `${web}-2` })
    const { revision } = await team.write('DELETE', `${pathOf(`${web}-2`)}?recursive=true`)
    await site.send('POST', `/changes/${revision}/undo`, {})
  },

  async * guards (team) {
    const { site, tenant, web, api } = team
    await team.import([{ type: 'collection-create', tenant: web, collection: 'switches' }, team.put('A', 1, web)])
    for (const name of [web, api]) await site.send('PUT', `${pathOf(name)}/protection`, { stages, exempt: ['switches'], requireTrial: name === api })
    for (const name of [tenant, web]) await site.send('PUT', `${pathOf(name)}/freeze`, { reason: 'Holidays' })
    yield
    await site.send('DELETE', `${pathOf(tenant)}/freeze`)
    await team.import([{ tenant: web, collection: 'switches', key: 'off', data: true }], {}, bearer('blind'))
    await team.import([team.put('A', 2, web)], {}, emergency)

    await team.write('DELETE', `${pathOf(api)}?recursive=true`, undefined, emergency)
    await team.import([{ type: 'tenant-create', tenant: api }], {}, emergency)
    await team.write('PUT', pathOf(api), { name: `${api}-2` }, emergency)
    await site.send('DELETE', `${pathOf(`${api}-2`)}/protection`)

    await team.write('PUT', pathOf(web), { name: `${web}-2` }, emergency)
    const { revision } = await team.write('DELETE', `${pathOf(`${web}-2`)}?recursive=true`, undefined, emergency)
    await site.send('POST', `/changes/${revision}/undo`, {}, emergency)
  },

  async * expiry (team) {
    const { site, tenant } = team
    const keys = `${pathOf(tenant)}/collections/env/keys`
    await team.import([team.put('A', { n: 1 })])
    await team.write('PUT', `${keys}/A`, { data: { n: 2 }, ttlSeconds: 3600, keepPrevious: true })
    const { headers } = await createToken(team, await jobOf(team))
    const { id: lease } = await site.send('POST', '/leases', { ttlSeconds: 3600 }, headers)
    await team.write('PUT', `${keys}/lock%2F${lease}`, { data: null, lease }, headers)
    yield
    await team.write('PATCH', `${keys}/A`, { n: 3 }, { 'content-type': 'application/merge-patch+json' })
    await site.send('DELETE', `/leases/${lease}`, undefined, headers)
    await team.write('PUT', `${keys}/MODE`, { data: 'brief', ttlSeconds: 1, keepPrevious: true })
    await waitFor(async () => (await site.send('GET', `${keys}/MODE`)).data === 'old', 'the permanent value', 120)
  },

  async * access (team) {
    const { site, tenant } = team
    const parent = await createToken(team, bearer('bob'))
    const child = await createToken(team, parent.headers)
    await createToken(team, bearer('ann'), { expiresSeconds: 1 })
    await site.send('POST', '/auth/login', {}, basic('cy'))
    await site.send('PUT', `/issuers/${tenant}`, { ...site.issuer.settings, audience: tenant, clientId: tenant, userinfo: true })
    await site.send('PUT', `/rules/group:${tenant}:team`, { read: [tenant], propose: [tenant], approve: [tenant] })
    for (const name of ['app', 'old']) {
      await site.send('PUT', `${pathOf(tenant)}/recipients/${name}`, { publicKey: newRecipient(name).publicKey })
    }
    yield
    await team.import([team.put('A', 1)], {}, child.headers)
    await site.send('POST', `/tokens/${child.name}/rotate`, {})
    await site.send('DELETE', `/tokens/${parent.name}`)
    await site.send('DELETE', `/rules/group:${tenant}:team`)
    await site.send('DELETE', `/issuers/${tenant}`)
    await site.send('DELETE', `${pathOf(tenant)}/recipients/old`)
  },

  async * imports (team) {
    const { site, tenant, web, api } = team
    const jobs = { tenant: web, collection: 'jobs' }
    await team.import([
      { type: 'collection-create', ...jobs },
      { type: 'collection-update', ...jobs, pattern: '*', schema: { type: 'number' } },
      { ...jobs, key: 'A', data: 1 },
    ], { tags: ['release'] })
    yield
    await site.send('POST', '/promotions', { from: web, to: tenant, collection: 'jobs' })
    const compare = [{ ...jobs, key: 'B', revision: 0 }]
    await team.write('POST', '/transactions', { compare, then: [{ ...jobs, key: 'B', data: 1 }], else: [] })
    const { revision } = await team.import([
      ...['A', 'B'].map((key) => ({ type: 'delete', ...jobs, key })),
      { type: 'collection-delete', ...jobs, ifSchemas: { '*': '{"type":"number"}' } },
      { type: 'tenant-delete', tenant: api },
    ])
    await site.send('POST', `/changes/${revision}/undo`, {})
  },

  async * settings ({ site, tenant, web }) {
    const history = { historyDays: null, historyChanges: null, historyBytes: null }
    await site.send('PUT', '/cluster/settings', { ...history, tenants: [{ tenant, keysMax: 100 }] })
    yield
    // Other scenarios change the settings too.
    await waitFor(async () => {
      const { headers } = await site.witness.get('/cluster/settings')
      const condition = { 'if-match': headers.get('etag') ?? '' }
      const { status } = await site.witness.call('PUT', '/cluster/settings', { defaultStages: [{ tenant: web, stages }] }, condition)
      return status === 200
    }, 'a conditional change of the settings', 120)
  },
} satisfies Record<string, Scenario>

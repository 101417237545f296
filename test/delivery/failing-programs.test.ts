import t from 'tap'
import { fairOrder } from '../../plugins/features/delivery/consumers/fair-order.ts'
import { bearer, files } from '../auth/files.ts'
import { secure } from '../auth/secured.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'

const { node, admin, create, write } = await startTeam(t)
const scraper = await create('prometheus', { metrics: true })
const path = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`

async function report (tenant: string, fields: object, caller = admin): Promise<void> {
  const body = { name: 'web', revision: 1, intervalSeconds: 3600, ...fields }
  const { status, text } = await node.post(`${path(tenant)}/consumers`, body, caller)
  if (status !== 200) throw new Error(text)
}

async function series (): Promise<string[]> {
  return (await node.get('/metrics', scraper)).text.split('\n').filter((line) => line.startsWith('changewell_failing_'))
}

t.test('names a program while its instances reject a write or have failed', async (t) => {
  const revision = await write(put('WORKERS', 0))
  const rejected = { revision, reason: 'no workers' }
  await write(put('OTHER', 1, 'acme/staging'))
  await report(production, { instance: 'c', revision })
  await report(production, { instance: 'a', rejected })
  await report(production, { instance: 'b', revision, rejected, failed: true })
  await report(production, { name: 'scaled-down', revision })
  await report(production, { name: 'scaled-down', revision, stopped: true })
  t.strictSame(await series(), [
    'changewell_failing_programs 1', 'changewell_failing_instances{tenant="acme/production",program="web"} 2',
  ])
  const list = async (query: string) => (await node.get(`${path('acme')}/failing-programs${query}`, admin)).body
  matches(t, await list('?descendants=true'), {
    programs: [{ tenant: production, name: 'web', instances: 2, revision, example: `a: rejects revision ${revision}: no workers` }],
  })
  t.strictSame(await list(''), { programs: [], programCount: 0, gaps: [] })
  await report(production, { instance: 'a', revision })
  await report(production, { instance: 'successor', revision })
  t.strictSame(await series(), ['changewell_failing_programs 0'])
})

t.test('keeps a series for each other tenant and identity beside invented programs', async (t) => {
  const rejected = { revision: await node.revision(), reason: 'no' }
  const greedy = await create('a-greedy', { read: [production] })
  await Promise.all(Array.from({ length: 120 }, (_, at) => report(production, { name: `a"\\${at}`, rejected }, greedy)))
  await report('acme/staging', { rejected })
  await report(production, { name: 'real', rejected })
  const [total, ...named] = await series()
  t.equal(total, 'changewell_failing_programs 122')
  t.equal(named.length, 100)
  t.ok(named.includes('changewell_failing_instances{tenant="acme/staging",program="web"} 1'))
  t.ok(named.includes('changewell_failing_instances{tenant="acme/production",program="real"} 1'))
  t.ok(named.includes('changewell_failing_instances{tenant="acme/production",program="a\\"\\\\0"} 1'))
})

t.test('hides the names of tenants from callers with only the role metrics of anonymous callers', async (t) => {
  const writer = { read: ['own'], write: ['own'] }
  const identities = {
    ci: { write: ['*'], read: ['*'], admin: true, metrics: true },
    auditor: { read: ['*'] },
    team: writer,
    monitoring: { ...writer, metrics: true },
  }
  const { config } = files(t, { tokens: [...Object.keys(identities), 'unlisted', 'by-rule'], policy: { anonymous: { metrics: true }, identities } })
  const { node, admin, create } = await secure(t, config, { caller: bearer('ci') })
  await node.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'hidden' }] }, admin)
  await node.post('/tenants/hidden/consumers', { name: 'web', revision: 0, rejected: { revision: 1, reason: 'no' } }, admin)
  t.ok((await node.put('/rules/user:by-rule', { metrics: true }, admin)).status < 300)
  const token = await create('team', writer)
  const scraper = { metrics: true }
  const withoutNames = {
    anonymous: {},
    'an identity in the policy': bearer('team'),
    'another identity': bearer('unlisted'),
    'a token': token,
    'a token from a token': await create('from-token', scraper, token),
    'a token from an identity': await create('from-team', scraper, bearer('team')),
  }
  for (const [name, caller] of Object.entries(withoutNames)) {
    const { text } = await node.get('/metrics', caller)
    t.match(text, /^changewell_failing_programs 1$/m, name)
    t.notMatch(text, /hidden|"web"/, name)
  }
  const withNames = {
    'a reader of all tenants': bearer('auditor'),
    'an identity in the policy': bearer('monitoring'),
    'an identity with a rule': bearer('by-rule'),
    'a token from an administrator': await create('prometheus', scraper),
    'a token from an identity': await create('from-monitoring', scraper, bearer('monitoring')),
  }
  for (const [name, caller] of Object.entries(withNames)) {
    t.match((await node.get('/metrics', caller)).text, '{tenant="hidden",program="web"} 1', name)
  }
})

t.test('gives a branch with many children no larger share', async (t) => {
  const paths = [...Array.from({ length: 50 }, (_, at) => ['a', `child-${at}`, 'x']), ['b', 'web'], ['b', 'api'], ['c']]
  t.strictSame(fairOrder(paths, (path) => path, 5).map((path) => path.join('/')), [
    'a/child-0/x', 'b/api', 'c', 'a/child-1/x', 'b/web',
  ])
})

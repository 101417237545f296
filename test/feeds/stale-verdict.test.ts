import { test } from 'tap'
import { run } from '../app/command.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

test('confirms no write while an instance has not returned to a node that was cut off', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const [leader, sick] = [await cluster.leader(), (await cluster.followers())[0]!]
  await createCollection(leader)
  const revision = (await sick.set('colour', 'blue')).body.revision
  const report = () => sick.call('POST', '/tenants/t/consumers', { name: 'web', revision, intervalSeconds: 2 })
  const put = (colour: string) => run(t, ['put', 't/c', 'colour', '--text', colour, '--wait', '1s'], { CHANGEWELL_URL: leader.url })
  const state = async () => ((await leader.get('/tenants/t/consumers')).body as any).consumers?.[0]?.state
  await report()
  await waitFor(async () => await state() === 'current', 'the report')

  cluster.isolate(sick)
  await waitFor(async () => {
    await report()
    return (await sick.get('/changes')).body.stale !== undefined
  }, 'a stale node', 60)
  const refused = await sick.call('POST', '/verdicts', { tenants: ['t'], since: 0, until: revision })
  t.equal(refused.body.code, 'NODE_STALE')
  const { code, stderr } = await put('green')
  t.not(code, 0)
  t.match(stderr, /web in t.*\nThey may still run with the old values/)

  cluster.healAll()
  await waitFor(async () => await state() === 'silent', 'the missed reports', 60)
  const until = (await leader.set('colour', 'red')).body.revision as number
  const { body } = await leader.call('POST', '/verdicts', { tenants: ['t'], since: until - 1, until })
  matches(t, body, { result: 'unknown', cause: 'incomplete', expected: 1 })
})

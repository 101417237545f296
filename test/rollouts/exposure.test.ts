import t from 'tap'
import type { NewEvent } from '../../model/proposal-record.ts'
import type { Member } from '../../plugins/features/delivery/consumers/members.ts'
import { exposureOf } from '../../plugins/features/delivery/rollouts/exposure.ts'
import type { ReachedProgram } from '../../plugins/features/delivery/trials/programs.ts'
import { TrialView } from '../../plugins/features/delivery/trials/trial-view.ts'
import { culpritOf, exposureText, instanceLabel } from '../../presentation/caught.ts'
import { run } from '../app/command.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet, Instance } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)

async function ended (fleet: Fleet, id: number) {
  await fleet.event(id, 'aborted')
  await waitFor(() => fleet.record(id).rollout!.withdrawal === undefined, 'the return')
  return (await node.get(`/rollouts/${id}`)).body
}

t.test('says how many instances had a rejected change, and erases their words', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'mail'])
  await fleet.add(4, 'web', { onTrial: () => 'reject' })
  await fleet.add(2, 'mail', { onTrial: () => 'reject' })
  const id = await fleet.start()
  const { exposure, failedTenant } = await ended(fleet, id)
  const [{ instance, options: { tenant, name } }] = fleet.exposed as [Instance]
  const canary = { tenant, name, instance, failure: 'rejected' }
  t.equal(fleet.exposed.length, 1)
  t.equal(failedTenant, tenant)
  t.strictSame(exposure, { tried: 1, total: 6, seconds: exposure.seconds, canaries: [{ ...canary, reason: 'invalid' }] })

  const env = { CHANGEWELL_URL: node.url }
  matches(t, await run(t, ['rollouts', 'wait', String(id)], env), {
    code: 4, stderr: /1 of 6 instances had the change, for \d+ seconds?\.\nchangewell: .* was aborted: .*invalid\n$/,
  })
  t.match((await run(t, ['rollouts', 'show', String(id)], env)).stdout, /^canaries +1 of 6 instances had the change/m)

  await node.delete(`/proposals/${id}`)
  t.strictSame((await node.get(`/rollouts/${id}`)).body.exposure, { ...exposure, canaries: [canary] })
})

t.test('counts the healthy canaries after an abort by a person, and blames none', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(4)
  const id = await fleet.start(undefined, [{ ring: '25%', seconds: 0 }, { ring: '50%', seconds: 3600 }])
  await waitFor(() => fleet.trying.length === 2, 'two canaries', 90)
  await node.post(`/rollouts/${id}/abort`, {})
  const { exposure, failedTenant } = await ended(fleet, id)
  t.equal(failedTenant, undefined)
  matches(t, exposure, { tried: 2, total: 4 })
  t.strictSame(exposure.canaries.map(({ instance, failure }: any) => [instance, failure]).sort(),
    fleet.exposed.map(({ instance }) => [instance, undefined]).sort())
})

t.test('names a canary that is not ready, with the result of its probe', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  const [canary] = fleet.trying as [Instance]
  canary.facts = { readiness: { state: 'unready', reason: 'status 500' } }
  await canary.report()
  await node.post(`/rollouts/${id}/abort`, {})
  matches(t, (await ended(fleet, id)).exposure.canaries, [{ instance: canary.instance, failure: 'unready', reason: 'status 500' }])
})

t.test('counts a container once that has restarted with the values', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [first] = await fleet.add(1, 'web', { instance: 'web-a:1:11111111' })
  await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  await first.leave()
  const [second] = await fleet.add(1, 'web', { instance: 'web-a:1:22222222' })
  await waitFor(() => second.trial !== null, 'the trial of the successor', 90)
  await node.post(`/rollouts/${id}/abort`, {})
  matches(t, (await ended(fleet, id)).exposure, { tried: 1, total: 3 })
})

t.test('blames the canary that has rejected the change, and not one that was lost before', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [lost] = await fleet.add(1)
  await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  lost.kill()
  await waitFor(async () => (await node.get(`/rollouts/${id}`)).body.programs[0].counts.ended === 1, 'the loss', 90)
  const [rejecting] = await fleet.add(1, 'web', { onTrial: () => 'reject' })
  const rollout = await ended(fleet, id)
  t.strictSame(rollout.exposure.canaries.map(({ failure }: any) => failure), ['rejected', 'lost'])
  t.equal(culpritOf(rollout, rollout.exposure.canaries)!.instance, rejecting.instance)
})

t.test('gives no numbers that would omit an earlier trial, or the instances of a dead node', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(3)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  const record = fleet.record(id)
  const view = await node.app.trials.view('', record)
  const triedAfter = (event: NewEvent): number | undefined => {
    const events = [{ ...record.events[0]!, ...event }, ...record.events]
    return exposureOf({ ...record, events }, view, Date.now())?.tried
  }
  t.equal(triedAfter({ type: 'paused', pauseCause: 'manual' }), 1)
  t.equal(triedAfter({ type: 'paused', pauseCause: 'restored' }), undefined)
  t.equal(triedAfter({ type: 'retried' }), undefined)

  const [{ free: [last], units }] = view.programs as [ReachedProgram]
  const totalWith = (end: Member['end']): number | undefined => {
    const members = [...units.values()].map(({ head }) => head === last!.head ? { ...head, end } : head)
    const facts = { now: view.now, time: Date.now(), gaps: [], members, oversized: new Set<Member>() }
    return exposureOf(record, new TrialView(id, view.trial, { ...facts, write: view.write }), facts.time)!.total
  }
  t.equal(totalWith(undefined), 3)
  t.equal(totalWith({ how: 'missing', at: view.now, quietSince: view.now, awaitedUntil: Infinity }), undefined)
})

t.test('tells a team of all its tenants, and of the failure of its own instance only', async (t) => {
  const identities = {
    ann: { read: ['*'], write: ['*'] },
    checkout: { read: ['acme/dev/checkout', 'acme/production/checkout'] },
    mail: { read: ['acme/production/mail'] },
  }
  const node = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  await waitFor(() => node.app.database.clusterVersion >= 5, 'cluster version 5')
  const tenants = ['dev', 'dev/checkout', 'production', 'production/checkout', 'production/mail'].map((name) => `acme/${name}`)
  const zone = { tenant: 'acme', collection: 'env', key: 'ZONE' }
  await node.post('/imports', {
    changes: [
      ...['acme', ...tenants].map((tenant) => ({ type: 'tenant-create', tenant })),
      { type: 'collection-create', tenant: 'acme', collection: 'env' },
      { type: 'collection-update', tenant: 'acme', collection: 'env', shared: true },
    ],
  }, bearer('ann'))
  const failedTenant = 'acme/production/checkout'
  const instance = await Instance.start(node, { tenant: failedTenant, instance: 'a', token: tokenOf('ann'), onTrial: () => 'reject' })
  t.teardown(() => instance.kill())
  const write = { changes: [{ ...zone, data: 'Berln' }], stages: [{ ring: '5%', seconds: 3600 }] }
  const { id } = (await node.post('/imports', write, bearer('ann'))).body
  await waitFor(() => node.app.database.proposals.byId.get(id)!.rollout!.exposure !== undefined, 'the abort')

  const show = async (team: string): Promise<string> => (
    await run(t, ['rollouts', 'show', String(id)], { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(team) })).stdout
  t.strictSame((await show('checkout')).split('\n').slice(1), [
    'was on trial: acme/dev/checkout/env/ZONE (from acme)',
    'was on trial: acme/production/checkout/env/ZONE (from acme)',
    'The trial has ended, and its values were not stored.',
    `Reason: web (a) in ${failedTenant}: rejects the trial: invalid`,
    '',
  ])
  const read = (tenant: string, team: string) => node.get(`/tenants/${encodeURIComponent(tenant)}/rollouts`, bearer(team))
  matches(t, (await read(failedTenant, 'checkout')).body.rollouts, [{ failedTenant, canaries: [{ instance: 'a', failure: 'rejected' }] }])
  const { text } = await read('acme/production/mail', 'mail')
  matches(t, text, containing('"aborted"'))
  t.notMatch(text, /checkout|invalid/)
})

t.test('words the numbers and the names', async (t) => {
  const spare = { tenant: 'shop', name: 'web', instance: 'web-trial', spare: true } as const
  t.strictSame([
    { tried: 1, total: 1, seconds: 1, canaries: [] },
    { tried: 300, total: 1200, seconds: 121, canaries: [] },
    { tried: 2, seconds: 3 * 3600, canaries: [spare] },
    { tried: 1, total: 5, seconds: 40, canaries: [spare] },
  ].map(exposureText), [
    '1 of 1 instance had the change, for 1 second.',
    '300 of 1,200 instances had the change, for up to 3 minutes.',
    '2 instances had the change, for up to 3 hours.',
    '1 extra instance had the change, for 40 seconds.',
  ])
  const names = ['web-7d9f:1:48151623', 'host:/etc/app.yaml:3fa2c9d1', 'host:12345678', '']
  t.strictSame(names.map((instance) => instanceLabel({ name: 'web', instance })), ['web-7d9f:1', 'host:/etc/app.yaml', 'host:12345678', 'web'])
})

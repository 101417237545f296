import t from 'tap'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet, type Instance } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
const quick = [{ ring: '5%', seconds: 0 }]

/** Returns the changes of a trial without their revision and time. */
function shown (instance: Instance, trial = instance.trial!) {
  return trial.changes.map(({ revision, timestamp, tenant, ...change }) => change)
}

t.test('picks one process, then the percentage, then the rest by quarters', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(20)
  const id = await fleet.start(undefined, [{ ring: '10%', seconds: 0 }, { ring: '50%', seconds: 0 }])
  const { revision } = await fleet.event(id, 'finished')
  await waitFor(() => fleet.trying.length === 0, 'the end of the trial')
  const starts = fleet.exposed.map(({ trials }) => trials[0]!.revision)
  const waves = [...new Set(starts)].sort((a, b) => a - b)
  t.strictSame(waves.map((start) => starts.filter((each) => each === start).length), [1, 1, 5, 3, 5, 5])
  t.ok(fleet.exposed.every(({ trials }) => trials.length === 2 && trials[1]!.revision >= revision), 'the last write ends each trial')
  t.equal(fleet.record(id).rollout!.trial, undefined)
})

t.test('gives a rejected shared default to one process of 30 services', async (t) => {
  const services = Array.from({ length: 30 }, (_, at) => `service-${at}`)
  const fleet = await Fleet.create(t, node, services)
  for (const service of services) await fleet.add(2, service, { onTrial: () => 'reject' })
  const id = await fleet.start()
  t.match((await fleet.event(id, 'aborted')).reason, /^service-\d+ \(host-\d+\) in company-\d+\/service-\d+: rejects the trial: invalid$/)
  await waitFor(() => fleet.trying.length === 0, 'the end of the trial')
  t.equal(fleet.exposed.length, 1)
})

t.test('tries a program with one process last, and does not pass it on the evidence of another', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'billing'])
  const web = await fleet.add(3)
  const [billing] = await fleet.add(1, 'billing', { onTrial: () => 'reject' })
  const id = await fleet.start(undefined, quick)
  t.match((await fleet.event(id, 'aborted')).reason, /^billing /)
  const earlier = web.filter(({ trials }) => (trials[0]?.revision ?? Infinity) < billing.trials[0]!.revision)
  t.equal(earlier.length, 3)
})

t.test('waits for the stream of a successor that has confirmed the trial', async (t) => {
  const [fleet, control] = [await Fleet.create(t, node), await Fleet.create(t, node)]
  const [canary] = await fleet.add(1, 'web', { onTrial: () => 'crash' })
  await Promise.all([fleet.add(7), control.add(8)])
  const id = await fleet.start(undefined, quick)
  await waitFor(() => !canary.isRunning, 'the crash')
  const [successor] = await fleet.add(1, 'web', {
    async beforeStream () {
      await control.event(await control.start(undefined, quick), 'finished')
      t.equal(fleet.exposed.length, 1, 'no wave starts in the time of a whole rollout')
    },
  })
  t.ok(successor.trials[0]!.id, 'the successor has started with the trial')
  await fleet.event(id, 'finished')
})

t.test('sends only differences of the values that a process can read', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'own', 'plain'])
  const { tenant } = fleet
  await fleet.write([
    fleet.put('MODE', 'own', 'own'), fleet.put('GONE', 1), fleet.put('BACK', 'default'), fleet.put('BACK', 'own', 'web'),
    { type: 'collection-create', tenant, collection: 'private' },
    { type: 'collection-create', tenant, collection: 'later' }, { tenant, collection: 'later', key: 'KEY', data: 1 },
  ])
  const [[web], [own], [plain]] = [await fleet.add(1), await fleet.add(1, 'own'), await fleet.add(1, 'plain', { inherit: false })]
  await fleet.start([
    fleet.put('MODE', 'new'),
    { tenant, collection: 'private', key: 'PASSWORD', data: 'secret' },
    { type: 'delete', tenant, collection: 'env', key: 'GONE' },
    { type: 'delete', tenant: `${tenant}/web`, collection: 'env', key: 'BACK' },
    { type: 'collection-update', tenant, collection: 'later', shared: true },
  ], quick)
  await waitFor(() => fleet.exposed.length === 2, 'two trials')
  const gone = { type: 'delete', collection: 'env', key: 'GONE' }
  const later = { type: 'put', collection: 'later', key: 'KEY', from: tenant, data: 1 }
  t.strictSame(shown(web, web.trials[0]), [
    { type: 'put', collection: 'env', key: 'BACK', from: tenant, data: 'default' },
    { type: 'put', collection: 'env', key: 'MODE', from: tenant, data: 'new' }, gone, later,
  ])
  t.strictSame(shown(own, own.trials[0]), [gone, later])
  t.strictSame(plain.trials, [])
})

t.test('takes a key out of a trial when its tenant overrides it', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary] = await fleet.add(2)
  await fleet.start([fleet.put('MODE', 'new'), fleet.put('OTHER', 1)])
  await waitFor(() => canary.trial !== null, 'the trial')
  const { revision } = await fleet.write([fleet.put('MODE', 'own', 'web')])
  await waitFor(() => canary.revision >= revision, 'the override')
  t.strictSame(shown(canary).map(({ key }) => key), ['OTHER'])
})

t.test('does not hide a direct write of a key in the trial', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary] = await fleet.add(2)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  await fleet.write([fleet.put('MODE', 'old')])
  await fleet.event(id, 'aborted')
  await waitFor(() => canary.trial === null, 'the end of the trial')
  const lastWithValue = canary.revisions.findLast(({ trial }) => trial?.changes.length > 0)!
  t.ok(lastWithValue.revision < (await node.get(`/tenants/${fleet.tenant}/collections/env/keys/MODE`)).body.revision)
})

t.test('gives the place of an ended process to a new one, in its first state', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary] = await fleet.add(3)
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  const [additional] = await fleet.add(1)
  await additional.leave()
  canary.kill()
  await waitFor(async () => (await node.get(`/rollouts/${id}`)).body.programs[0].counts.ended === 1, 'the end')
  const [successor] = await fleet.add(1)
  t.not(successor.trial, null)
  t.strictSame(fleet.exposed, [canary, successor])
})

t.test('aborts after a crash loop in one place', async (t) => {
  const fleet = await Fleet.create(t, node)
  const harm = { onTrial: () => { setTimeout(() => fleet.trying[0]?.kill(), 300); return undefined } }
  const [, ...others] = await fleet.add(3, 'web', harm)
  const id = await fleet.start()
  await fleet.event(id, 'stage-started')
  await waitFor(async () => {
    const { programs } = (await node.get(`/rollouts/${id}`)).body
    if (programs?.[0].counts.ended === 1) await fleet.add(1, 'web', harm)
    return programs === undefined
  }, 'the end of the rollout', 90)
  t.match((await fleet.event(id, 'aborted')).reason, /^web .*: ends again after each restart$/)
  t.strictSame(others.flatMap(({ trials }) => trials), [])
})

t.test('gives only the last write to readers that do not announce trials', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2, 'web', { announces: false })
  const id = await fleet.start()
  await fleet.event(id, 'finished')
  matches(t, (await node.get(`/rollouts/${id}`)).body, { state: 'applied', isWatched: true, stages: [{ state: 'skipped', percent: 5 }] })
  t.strictSame(fleet.exposed, [])
})

t.test('forecasts the instances of each stage, and those that cannot be tried', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'cron', 'legacy', 'own'])
  await fleet.write([fleet.put('MODE', 'own', 'own')])
  await Promise.all([fleet.add(10), fleet.add(1, 'cron'), fleet.add(2, 'legacy', { announces: false }), fleet.add(2, 'own')])
  const stages = [{ ring: '5%', seconds: 600 }, { ring: '25%', seconds: 1800 }]
  const { staging } = await fleet.write([fleet.put('MODE', 'new')], { stages, dryRun: true })
  const names = (name: string) => ({ tenant: `${fleet.tenant}/${name}`, name })
  t.strictSame(staging.forecast, {
    programs: [
      { ...names('cron'), instances: 1, stages: [0, 0], hasCanary: false, hasProbe: false, hasRequests: false, hasSpare: false },
      { ...names('web'), instances: 10, stages: [1, 3], hasCanary: true, hasProbe: false, hasRequests: false, hasSpare: false },
    ],
    programCount: 2,
    untried: [{ ...names('legacy'), instances: 2, cause: 'library' }],
    untriedCount: 1,
    // The stages, four waves of web, the wave of cron, the watch, and the last reports.
    seconds: 2400 + 40 + 60 + 60 + 15,
    gaps: [],
    results: {
      programs: [
        { ...names('legacy'), result: 'untried', cause: 'no-trials' },
        { ...names('cron'), result: 'pending' },
        { ...names('web'), result: 'pending' },
      ],
      counts: { blocked: 0, untried: 1, pending: 2, tried: 0 },
    },
  })
  t.strictSame(fleet.exposed, [])
})

t.test('shows the state of each instance, and the trials in the list of consumers', async (t) => {
  const fleet = await Fleet.create(t, node)
  for (const instance of ['a', 'b']) await fleet.add(1, 'web', { instance })
  await fleet.add(1, 'web', { instance: 'c', announces: false })
  const id = await fleet.start()
  await fleet.event(id, 'stage-confirmed')
  matches(t, (await node.get(`/rollouts/${id}`)).body, {
    stages: [{ state: 'baking', consumers: { current: 1, late: 0 } }],
    programs: [{ name: 'web', instances: [{ instance: 'a', state: 'trying' }, { instance: 'b', state: 'waiting' }, { instance: 'c', state: 'untried' }] }],
  })
  const { consumers } = (await node.get(`/tenants/${fleet.tenant}/consumers?descendants=true`)).body
  t.strictSame(consumers.map(({ trials }: any) => trials), [[id], undefined, undefined])
})

t.test('shares the canary between rollouts, and blames the one that it rejects', async (t) => {
  const fleet = await Fleet.create(t, node)
  const [canary] = await fleet.add(3, 'web', { onTrial: (changes) => changes.some(({ data }) => data === 'bad') ? 'reject' : undefined })
  const good = await fleet.start()
  await fleet.event(good, 'stage-confirmed')
  const bad = await fleet.start([fleet.put('OTHER', 'bad')])
  await fleet.event(bad, 'aborted')
  await waitFor(() => canary.trials.length === 3, 'the end of the second trial')
  t.strictSame(fleet.exposed, [canary])
  t.strictSame(shown(canary).map(({ key }) => key), ['MODE'])
  t.strictSame(fleet.record(good).events.map(({ type }) => type), ['started', 'stage-started', 'stage-confirmed'])
})

t.test('runs two rollouts one after the other if a crash loop can come from both', async (t) => {
  const fleet = await Fleet.create(t, node)
  const harm = {
    onTrial (changes: any[]) {
      if (changes.some(({ data }) => data === 'bad')) setTimeout(() => fleet.trying[0]?.kill(), 300)
      return undefined
    },
  }
  await fleet.add(3, 'web', harm)
  const good = await fleet.start(undefined, [{ ring: '5%', seconds: 8 }])
  await fleet.event(good, 'stage-confirmed')
  const bad = await fleet.start([fleet.put('OTHER', 'bad')])
  const hasEnded = (id: number) => ['applied', 'aborted'].includes(fleet.record(id).state)
  await waitFor(async () => {
    if (fleet.instances.filter(({ isRunning }) => isRunning).length < 3) await fleet.add(1, 'web', harm)
    return hasEnded(good) && hasEnded(bad)
  }, 'the end of both rollouts', 120)
  t.strictSame([good, bad].map((id) => fleet.record(id).state), ['applied', 'aborted'], JSON.stringify([good, bad].map((id) => fleet.record(id).events)))
  t.match((await fleet.event(bad, 'retried')).reason, /another rollout can be the cause/)
})

t.test('refuses a second rollout of the same key, and percentages that cannot work', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const id = await fleet.start()
  const refusal = async (key: string, ...rings: string[]) => (
    await node.post('/imports', { changes: [fleet.put(key, 'other')], stages: rings.map((ring) => ({ ring, seconds: 1 })) })).body
  matches(t, await refusal('MODE', '5%'), { code: 'ROLLOUT_CONFLICT', id })
  const override = await node.post('/imports', { changes: [fleet.put('MODE', 1, 'web')], stages: quick })
  matches(t, override.body, { code: 'ROLLOUT_CONFLICT', id }, 'its trial would hide the first one')
  t.match((await refusal('OTHER', '5')).detail, /is neither a ring nor a percentage/)
  t.match((await refusal('OTHER', '0%')).detail, /above 0% and up to 100%/)
  t.match((await refusal('OTHER', '101%')).detail, /above 0% and up to 100%/)
  t.match((await refusal('OTHER', '25%', '5%')).detail, /must be above the earlier percentages/)
})

t.test('returns the same rollout to a retry with an idempotency key', async (t) => {
  const fleet = await Fleet.create(t, node)
  await fleet.add(2)
  const body = { changes: [fleet.put('MODE', 'new')], stages: [{ ring: '5%', seconds: 3600 }] }
  const send = () => node.post('/imports', body, { 'idempotency-key': fleet.tenant })
  const { id } = (await send()).body
  await fleet.event(id, 'stage-confirmed')
  matches(t, await send(), { status: 202, body: { id } })
})

t.test('uses a ring with the name of a percentage, and the rings of all tenants that inherit', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'own'])
  const rings = ['web', 'own'].map((service) => `${fleet.tenant}/${service}/5%`)
  await fleet.write([fleet.put('MODE', 'own', 'own'), ...rings.map((tenant) => ({ type: 'tenant-create', tenant, ring: true }))])
  const [canary] = await fleet.add(1, 'web/5%', { name: 'web' })
  const others = await fleet.add(2)
  const id = await fleet.start(undefined, quick)
  await fleet.event(id, 'finished')
  const [stage] = (await node.get(`/rollouts/${id}`)).body.stages
  t.strictSame([stage.tenants, stage.percent, stage.state], [[rings[0]], undefined, 'passed'])
  t.strictSame([canary, ...others].map(({ trials }) => trials.length > 0), [false, true, true], 'the rest follows in waves')
})

t.test('pauses if a changed tenant has no consumer in its ring, and accepts no trial', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'billing'])
  await fleet.write(['web', 'billing'].map((service) => ({ type: 'tenant-create', tenant: `${fleet.tenant}/${service}/canary`, ring: true })))
  await Promise.all([fleet.add(1, 'web/canary'), fleet.add(1, 'billing', { announces: false })])
  const id = await fleet.start([fleet.put('MODE', 1, 'web'), fleet.put('MODE', 2, 'billing')], [{ ring: 'canary', seconds: 0 }])
  t.match((await fleet.event(id, 'paused')).reason, /^no ring of company-\d+\/billing has an instance/)
})

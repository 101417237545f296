import t from 'tap'
import { run } from '../app/command.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { newRecipient } from '../sealed/keys.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Fleet } from './fleet.ts'

t.jobs = 4

const node = await startNode(t)
await waitFor(() => node.app.database.clusterVersion >= 6, 'cluster version 6')
const changewell = (line: string) => run(t, line.split(' '), { CHANGEWELL_URL: node.url })

async function addWith (fleet: Fleet, name: string, facts: object) {
  const [instance] = await fleet.add(1, 'web', { name, announces: !('job' in facts) })
  instance.facts = facts
  await instance.report()
  return instance
}

t.test('shows the same result in the plan, the wait, the details and the audit', async (t) => {
  const fleet = await Fleet.create(t, node)
  const tenant = `${fleet.tenant}/web`
  await fleet.add(2)
  await (await addWith(fleet, 'backup', { job: true })).leave()
  await changewell(`protect ${tenant} --stages 5%:1s --require-trial`)
  const line = containing(`backup in ${tenant}: untried, because it is a job`)
  const plan = JSON.parse((await changewell(`put ${fleet.tenant}/env MODE 1 --dry-run --json`)).stdout)
  matches(t, plan.staging.forecast.results.counts, { untried: 1, pending: 1 })
  const started = await changewell(`put ${fleet.tenant}/env MODE --text new --stages 5%:1s`)
  const waited = await changewell(`rollouts wait ${started.stdout.trim()} --json`)
  const audit = await changewell(`audit ${fleet.tenant}`)
  for (const each of [started, waited, audit]) matches(t, each, { code: 0, stderr: line })
  t.strictSame(JSON.parse(waited.stdout).results, {
    programs: [{ tenant, name: 'backup', result: 'untried', cause: 'job' }, { tenant, name: 'web', result: 'tried' }],
    counts: { blocked: 0, untried: 1, pending: 0, tried: 1 },
  })
  t.match(audit.stdout, `UNTRIED by backup in ${tenant}`)
  t.match((await changewell(`rollouts show ${started.stdout.trim()}`)).stdout, /Results: 1 untried, 1 tried\nbackup in .* untried, because/)
})

t.test('keeps exit code 0 for a tenant without programs, unless it requires a trial', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  await changewell(`protect ${tenant} --stages 5%:1s`)
  matches(t, await changewell(`put ${tenant}/env MODE 1 --wait 60s --json`), {
    code: 0, stdout: /"revision":\d+,"results":/, stderr: containing(`${tenant}: untried, because no program`),
  })

  matches(t, await changewell(`protect ${tenant} --stages 5%:1s --require-trial`), { stdout: /; requires a trial\n$/ })
  const { stdout, stderr } = await changewell(`put ${tenant}/env MODE 2 --stages 5%:1s`)
  t.match(stderr, `${tenant} requires a trial, so the rollout pauses`)
  matches(t, await fleet.event(Number(stdout), 'paused'), { pauseCause: 'untried' })
  matches(t, await changewell(`rollouts finish ${Number(stdout)}`), { code: 0 })
  matches(t, fleet.record(Number(stdout)).rollout!.results!.programs, [{ tenant, result: 'untried', cause: 'no-reader' }])

  matches(t, await changewell(`protect ${tenant} --stages 5%:1s`), { stderr: containing('a trial is no longer required') })
  matches(t, await changewell(`protect ${tenant} --stages none --require-trial`), { code: 2 })
})

t.test('continues by itself when a program appears, also in a ring', async (t) => {
  const fleet = await Fleet.create(t, node)
  const { tenant } = fleet
  await fleet.write([{ type: 'tenant-create', tenant: `${tenant}/canary`, ring: true }])
  await changewell(`protect ${tenant} --stages canary:1s --require-trial`)
  const { id } = await fleet.write([fleet.put('MODE', 'new')], { rollout: true })
  await fleet.event(id, 'paused')
  await fleet.add(1, 'canary', { announces: false })
  await fleet.event(id, 'finished')
  t.strictSame(fleet.record(id).rollout!.results!.programs, [{ tenant: `${tenant}/canary`, name: 'canary', result: 'tried' }])
})

t.test('names a program that cannot open a sealed value, with and without stages', async (t) => {
  const fleet = await Fleet.create(t, node)
  await addWith(fleet, 'mailer', { keepsSealed: ['env'] })
  const recipient = newRecipient('billing')
  const put = async (flags: string) => {
    const sealed = await seal('"swordfish"', { collection: 'env', key: 'PASSWORD' }, [recipient])
    return await changewell(`put ${fleet.tenant}/env PASSWORD ${sealed} ${flags}`)
  }
  matches(t, await put('--stages 5%:1s --wait 60s'), { code: 0, stderr: /mailer in .*: untried, because it cannot open a sealed value/ })
  matches(t, await put('--wait 60s'), { code: 0, stderr: /mailer in .* cannot open the sealed value/ })
  t.notMatch((await changewell(`put ${fleet.tenant}/env MODE 1 --stages 5%:1s --wait 60s`)).stderr, /untried|cannot open/)
})

t.test('takes no evidence from a weaker protection, or from an exempt collection', async (t) => {
  const fleet = await Fleet.create(t, node, ['web', 'sandbox'])
  const { tenant } = fleet
  const switches = { tenant: `${tenant}/web`, collection: 'switches' }
  await fleet.write([{ type: 'collection-create', ...switches }])
  await fleet.add(1, 'sandbox')
  await addWith(fleet, 'web', { collections: ['switches'] })
  await changewell(`protect ${tenant} --stages 5%:1s --require-trial --exempt switches`)
  await changewell(`protect ${tenant}/sandbox --stages 5%:1s`)
  const changes = [fleet.put('MODE', 'new'), { ...switches, key: 'off', data: true }]
  const { id, forecast } = await fleet.write(changes, { rollout: true })
  matches(t, forecast.results, { counts: { pending: 2 }, unmet: tenant })
  matches(t, await fleet.event(id, 'paused'), { pauseCause: 'untried' })
})

t.test('names a changed service without a reader, and a failing program in a ring', async (t) => {
  const fleet = await Fleet.create(t, node, ['billing'])
  const { tenant } = fleet
  await fleet.write([{ type: 'tenant-create', tenant: `${tenant}/web`, ring: true }])
  await fleet.add(1)
  const [broken] = await fleet.add(1, 'web', { name: 'broken', announces: false })
  broken.facts = { revision: 1, rejected: { revision: broken.revision, reason: 'invalid' } }
  await broken.report()
  await changewell(`protect ${tenant} --stages web:1s`)
  const { id } = await fleet.write([fleet.put('MODE', 'new'), fleet.put('A', 1, 'billing')], { rollout: true })
  await fleet.event(id, 'finished')
  matches(t, fleet.record(id).rollout!.results!.programs, [
    { tenant: `${tenant}/billing`, cause: 'no-reader' }, { name: 'broken', cause: 'failing' }, { name: 'web', result: 'tried' },
  ])
})

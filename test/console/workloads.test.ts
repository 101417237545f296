import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { before, test } from 'tap'
import { tokenOf } from '../auth/files.ts'
import { startSpare, startWorkload, update } from '../rollouts/deployment.ts'
import type { Instance } from '../rollouts/fleet.ts'
import { program } from '../support/build.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { openServices, production } from './services.ts'

before(addConsole)

test('workloads and their extra instances', { skip: without('chromium') }, async (t) => {
  const { url, page, request, open } = await openServices(t)
  const reader = { tenant: production, token: tokenOf('ann') }
  const db = await startWorkload(t, { url }, { ...reader, name: 'db' })
  const web = await startWorkload(t, { url }, { ...reader, name: 'web' })
  const spare = await startSpare(t, { url }, { ...reader, name: 'web' })
  const ready = { state: 'ready' } as const
  const reason = 'exceeded quota: <img src=x>'
  const instances = page.getByRole('region', { name: 'Instances', exact: true })
  const write = {
    changes: [{ tenant: production, collection: 'env', key: 'WORKERS', data: 3 }],
    stages: [{ ring: '5%', seconds: 600 }],
  }
  const openService = () => page.goto(`${url}/#/services/${encodeURIComponent('acme/shop')}`)

  /** Returns the line of an instance in the output of `changewell consumers` on a terminal. */
  async function lineInTerminal ({ instance }: Instance): Promise<string | undefined> {
    const command = `stty cols 200; ${process.execPath} ${program()} consumers --url ${url}`
    const env = { PATH: process.env.PATH, NO_COLOR: '1', CHANGEWELL_TOKEN: reader.token }
    const { stdout } = await promisify(execFile)('script', ['--quiet', '--return', '--command', command, '/dev/null'], { env })
    return stdout.split('\r\n').find((line) => line.includes(instance))
  }

  await t.test('shows the state of each workload', async (t) => {
    await update(web, { readiness: { state: 'starting', reason: '1 of 3 pods are updated' } })
    await update(db, { readiness: { state: 'unready', reason: 'CrashLoopBackOff' } })
    await openService()
    await page.getByText('1 of 2 in production. A whole workload counts as one.').waitFor()
    t.strictSame(await instances.getByRole('listitem').allTextContents(), [
      'db shop/deployment/dbwhole workload unreadyCrashLoopBackOff',
      'web shop/deployment/webwhole workload starting1 of 3 pods are updated',
    ])
    await checkAccessibility(t, page, 'service')
    await open(production)
    await page.getByRole('row', { name: 'whole workload' }).getByText('1 of 3 pods are updated').waitFor()
    await checkAccessibility(t, page, 'consumers')
    t.match(await lineInTerminal(web), /starting \(whole workload\) .* 1 of 3 pods are updated/)
    for (const workload of [web, db]) await update(workload, { readiness: ready })
  })

  await t.test('plans an extra instance, and warns of a workload without a canary', async (t) => {
    const { id } = await request('POST', 'imports', { ...write, propose: true })
    await page.goto(`${url}/#/proposals/${id}`)
    const plan = page.getByRole('group', { name: 'Plan of the rollout' })
    await plan.getByText(`on one extra instance, and then gets a rolling update: web in ${production}.`).waitFor()
    const text = await plan.textContent()
    t.match(text, `db in ${production}: untried, because its workload has no canary`)
    t.notMatch(text, /library|support for trials|only instance/)
    await checkAccessibility(t, page, 'plan')
  })

  await t.test('follows the extra instance from its start to a rejection', async (t) => {
    const { id } = await request('POST', 'imports', write)
    await waitFor(() => spare.trial !== null, 'the trial')
    await update(spare, { readiness: { state: 'starting' } })
    await page.goto(`${url}/#/rollouts/${id}`)
    const card = instances.getByRole('button', { name: 'x7k2p' })
    await card.getByText('starting').waitFor()
    await page.getByText('being tried on 1 extra instance, and the others keep the old values').waitFor()
    t.equal(await instances.getByRole('heading').textContent(), '2 workloads and 1 extra instance')

    await update(spare, { readiness: { state: 'starting', blocked: true, reason } })
    await card.getByText(reason).waitFor()
    t.strictSame(await instances.getByRole('button').allTextContents(), [
      `web ${production}web-trial-x7k2pextra instance blocked${reason}` +
        'shop/deployment/webwhole workloadgets a rolling update after the last write',
      `db ${production}no canaryshop/deployment/dbwhole workloadgets a rolling update after the last write`,
    ])
    await checkAccessibility(t, page, 'rollout')
    await openService()
    const row = instances.getByRole('listitem').filter({ hasText: 'extra instance' })
    await row.getByText('blocked').waitFor()
    t.match(await lineInTerminal(spare), /blocked \(extra instance\) .* exceeded quota/)

    await update(spare, { readiness: ready })
    await spare.catchUp()
    await row.getByRole('link', { name: `canary of #${id}` }).waitFor()
    await checkAccessibility(t, page, 'trial')
    t.equal(await row.textContent(), `web web-trial-x7k2pextra instance currentcanary of #${id}`)

    const rejected = { revision: spare.revision, reason: 'OOMKilled', trial: spare.trial!.id }
    await update(spare, { trial: undefined, revision: spare.revision - 1, rejected })
    await row.getByText('OOMKilled').waitFor()
    t.match(await row.textContent(), `rejectedcanary of #${id}`)
    t.match(await lineInTerminal(spare), new RegExp(`rejected \\(extra instance\\) .* ${id} +\\d+: OOMKilled`))
  })
})

import { before, test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { tokenOf } from '../auth/files.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

test('readiness and jobs', { skip: without('chromium') }, async (t) => {
  const { url, page, request, open } = await openServices(t)
  const reason = 'status 500: <img src=x>'
  const instances = page.getByRole('region', { name: 'Instances', exact: true })

  await t.test('shows an unready instance with its reason, a starting one and a job', async (t) => {
    const { revision } = await request('GET', 'cluster')
    for (const fields of [
      { instance: 'a', readiness: { state: 'ready' } },
      { instance: 'b', readiness: { state: 'starting', reason: 'connection refused' }, revision: 0 },
      { instance: 'c', readiness: { state: 'unready', reason } },
      { instance: 'd', job: true, revision: 1 },
    ]) await request('POST', `${tenantPath(production)}/consumers`, { name: 'web', revision, intervalSeconds: 3600, ...fields })

    await page.goto(`${url}/#/services/${encodeURIComponent('acme/shop')}`)
    await page.getByText('1 of 4 in production').waitFor()
    t.strictSame(await instances.getByRole('listitem').allTextContents(), [
      `web c unreadyProbe: ${reason}`, 'web b startingProbe: connection refused', 'web a current', 'web djob current',
    ])
    await checkAccessibility(t, page, 'service')
    await open(production)
    await page.getByRole('row', { name: 'web c' }).getByText(reason).waitFor()
  })

  await t.test('names the programs without a probe in a review, and shows a starting canary', async (t) => {
    for (const [name, instance] of [['api', 'a'], ['api', 'b'], ['mail', 'a']] as const) {
      let hasChanged = false
      const ready = (): void => { if (hasChanged) throw new Error(reason) }
      const consumer = { name, instance, ...name === 'api' && { ready } }
      const replica = await openReplica({ url, token: tokenOf('ann'), tenant: dev, consumer })
      t.teardown(() => replica.close())
      replica.on('change', () => { hasChanged = true })
    }
    await waitFor(async () => (await request('GET', `${tenantPath(dev)}/consumers`)).counts.current === 3, 'the reports')
    const write = { changes: [{ tenant: dev, collection: 'env', key: 'WORKERS', data: 3 }], stages: [{ ring: '5%', seconds: 600 }] }
    const proposal = await request('POST', 'imports', { ...write, propose: true })
    await page.goto(`${url}/#/proposals/${proposal.id}`)
    await page.getByRole('group', { name: 'Plan of the rollout' }).getByText(`answers with errors: mail in ${dev}. Add one`).waitFor()

    const { id } = await request('POST', 'imports', write)
    await page.goto(`${url}/#/rollouts/${id}`)
    await instances.getByRole('img', { name: '1 starting, 1 waiting' }).waitFor()
    await checkAccessibility(t, page, 'rollout')
    await instances.getByRole('button', { name: 'api' }).click()
    await t.resolves(page.getByRole('dialog').getByRole('row').nth(1).getByText(reason).waitFor())
  })
})

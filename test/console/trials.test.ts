import { before, test } from 'tap'
import { openReplica, type Replica } from '../../clients/node/src/index.ts'
import { bearer, tokenOf } from '../auth/files.ts'
import { Instance } from '../rollouts/fleet.ts'
import { Gate } from '../rollouts/gate.ts'
import { matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { chooseAction } from './actions.ts'
import { addConsole, checkAccessibility, openPage } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

const staging = 'acme/shop/staging'

test('rollouts with percentages', { skip: without('chromium') }, async (t) => {
  const { url, page, request, click, open, field, chooseFile } = await openServices(t)
  const name = '<b>web</b>'
  const replicas: Replica[] = []
  t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
  const gate = new Gate()
  const consumers = [...['a', 'b', 'c', 'd'].map((letter) => ({ tenant: dev, name, instance: `<i>${letter}</i>` })), { tenant: production, name: 'mail', instance: 'a' }]
  for (const { tenant, ...consumer } of consumers) {
    const replica = await openReplica({ url, token: tokenOf('ann'), tenant, inherit: true, consumer })
    replicas.push(replica.on('change', gate.listener))
  }
  await waitFor(async () => (await request('GET', `${tenantPath('acme')}/consumers?descendants=true`)).counts.current === 5, 'the reports')
  const plan = page.getByRole('group', { name: 'Plan of the rollout' })
  const instances = page.getByRole('region', { name: 'Instances', exact: true })

  await t.test('shows the plan before an approval', async (t) => {
    const changes = [{ tenant: 'acme/shop', collection: 'env', key: 'REGION', data: 'us' }]
    const { id } = await request('POST', 'imports', { changes, propose: true, stages: [{ ring: '25%', seconds: 600 }] })
    await page.goto(`${url}/#/proposals/${id}`)
    await plan.getByText(`The only instance of 1 program tries the change last, after the stages: mail in ${production}.`).waitFor()
    t.strictSame(await plan.getByRole('row').nth(1).getByRole('cell').allTextContents(), [`${name} in ${dev}`, '4', '1'])
    await checkAccessibility(t, page, 'plan')
  })

  await t.test('plans an edit, an import and the start of sharing without a write', async (t) => {
    const { revision } = await request('GET', 'cluster')
    const planRollout = async (text: string): Promise<void> => {
      await page.getByLabel('Stages').fill('25%:1h')
      await click('Plan rollout')
      await plan.getByText(text).waitFor()
      await click('Cancel')
    }
    await open(dev, 'env', 'WORKERS')
    await click('Edit')
    await field.fill('5')
    await click('Preview')
    await planRollout('updates 4 instances')
    await open(dev, 'env')
    await chooseAction(page, 'Import')
    await chooseFile('WORKERS=5')
    await planRollout('updates 4 instances')
    await chooseAction(page, 'Share')
    await planRollout('untried, because')
    t.equal((await request('GET', 'cluster')).revision, revision)
  })

  await t.test('plans a deletion, and shows each instance as it moves', async (t) => {
    await open(dev, 'env', 'DEBUG')
    await click('Delete')
    await page.getByLabel('Stages').fill('25%:1h')
    await click('Plan rollout')
    await plan.getByText('updates 4 instances of 1 program').waitFor()
    await page.getByLabel('Stages').fill('25%:2h')
    await plan.waitFor({ state: 'detached' })
    await click('Plan rollout')
    await plan.waitFor()
    t.strictSame((await request('GET', 'rollouts')).rollouts, [])

    const release = gate.close()
    await click('Start rollout')
    await instances.getByRole('img', { name: '1 picked, 3 waiting' }).waitFor()
    release()
    await instances.getByRole('img', { name: '1 trying, 3 waiting' }).waitFor()
    await checkAccessibility(t, page, 'rollout')
    await page.setViewportSize({ width: 360, height: 800 })
    t.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'fits a phone')
    await page.setViewportSize({ width: 1280, height: 800 })
    const picked = consumers[replicas.findIndex((replica) => replica.collection('env').get('DEBUG') === undefined)]!.instance
    t.strictSame(await instances.locator('.named-instance').allTextContents(), [`${picked} trying`], 'names the canary')
    await instances.getByRole('button', { name }).click()
    t.strictSame(await page.getByRole('dialog').getByRole('row').nth(1).getByRole('cell').allTextContents(), [picked, ' trying'])
    await click('Close')

    const [{ id }] = (await request('GET', 'rollouts')).rollouts
    await open(dev)
    await page.getByRole('link', { name: `canary of #${id}` }).click()
    await request('POST', `rollouts/${id}/abort`, {})
    await page.getByText('The change is taken back').waitFor()
    t.equal(await instances.count(), 0)
    await waitFor(() => replicas.every((replica) => replica.collection('env').has('DEBUG')), 'the old value')
  })

  await t.test('says that the rest follows in waves, and plans the undo', async (t) => {
    const release = gate.close(1)
    const changes = [{ tenant: dev, collection: 'env', key: 'WORKERS', data: 3 }]
    const { id } = await request('POST', 'imports', { changes, stages: [{ ring: '25%', seconds: 0 }] })
    await page.goto(`${url}/#/rollouts/${id}`)
    await page.getByText('The other instances follow in waves.').waitFor()
    await instances.getByRole('img', { name: '1 picked, 1 trying, 2 waiting' }).waitFor()
    release()
    await page.getByText('Applied', { exact: true }).waitFor()
    await click('Undo')
    await page.getByRole('textbox', { name: 'Stages' }).fill('25%:1h')
    await click('Plan rollout')
    await t.resolves(plan.getByText('updates 4 instances').waitFor())
  })

  await t.test('omits the events of trials from the changes', async (t) => {
    await request('POST', 'changes', { data: 'deployed' })
    const all = await openPage(t, url, 'changes', { extraHTTPHeaders: bearer('ann') })
    await all.getByText('WORKERS').first().waitFor()
    t.equal(await all.getByText('event without a tenant').count(), 1)
  })

  await t.test('shows the success that has followed an aborted rollout of a service', async (t) => {
    await page.goto(`${url}/#/services/${encodeURIComponent('acme/shop')}`)
    const states = page.getByRole('list', { name: 'Active or recent' }).locator('.pill')
    await states.first().waitFor()
    matches(t, (await states.allTextContents()).slice(0, 2), [/^(applied|watching|unconfirmed)$/, 'aborted'])
  })

  await t.test('says what a caught mistake has spared, and shows all texts of its users as text', async (t) => {
    const reason = '<img src=x onerror=alert(1)> is no time zone'
    const options = { tenant: staging, name, token: tokenOf('ann'), onTrial: () => 'ignore' as const }
    const fleet = await Promise.all([1, 2, 3].map((number) => Instance.start({ url }, { ...options, instance: `<u>${number}</u>:7:12345678` })))
    t.teardown(() => { for (const instance of fleet) instance.kill() })
    const changes = [{ tenant: staging, collection: 'env', type: 'collection-create' }, { tenant: staging, collection: 'env', key: 'ZONE', data: 'Berln' }]
    const { id } = await request('POST', 'imports', { changes, message: '<s>Typo</s>', stages: [{ ring: '5%', seconds: 600 }] })
    await waitFor(() => fleet.some(({ trial }) => trial !== null), 'the trial')
    const canary = fleet.find(({ trial }) => trial !== null)!
    canary.facts = { rejected: { revision: canary.revision, reason, trial: canary.trial!.id } }
    await canary.report()

    await page.goto(`${url}/#/rollouts/${id}`)
    const decision = page.getByRole('region', { name: 'Decision' }).getByRole('status')
    await decision.getByText('had the change').waitFor()
    const label = canary.instance.replace(':12345678', '')
    const cause = `${label} in ${staging} rejected the change.`
    matches(t, await decision.locator('p, blockquote').allTextContents(), [
      'Caught before it was stored', /^1 of 3 instances had the change, for \d+ seconds?\.$/, cause, reason,
    ])
    t.strictSame(await page.getByRole('region', { name: 'Canaries' }).getByRole('listitem').allTextContents(), [
      ` ${label}${name} in ${staging}rejected the change`, ' 2 other instances never had it',
    ])
    t.equal(await page.locator('main .tone-bad, main :is(img, u, s)').count(), 0)
    await checkAccessibility(t, page, 'caught mistake')

    await page.goto(`${url}/#/proposals?all=true`)
    await page.getByRole('link', { name: `caught <s>Typo</s> #${id}` }).getByText(cause).waitFor()
    t.equal(await page.locator('main :is(img, u, s)').count(), 0)
  })

  await t.test('counts the instances that still return after an abort', async (t) => {
    const changes = [{ tenant: dev, collection: 'env', key: 'RETURNS', data: 1 }]
    const { id } = await request('POST', 'imports', { changes, stages: [{ ring: '50%', seconds: 0 }, { ring: '51%', seconds: 600 }] })
    await waitFor(async () => (await request('GET', `rollouts/${id}`)).stages[1].state === 'baking', 'three canaries', 90)
    const release = gate.close()
    await request('POST', `rollouts/${id}/abort`, {})
    await page.goto(`${url}/#/rollouts/${id}`)
    await page.getByText('The cluster is waiting for 2 instances to return to the earlier values.').waitFor()
    t.equal(await page.getByText('is taken back').count(), 0)
    release()
    await t.resolves(page.getByText('The change is taken back').waitFor())
  })
})

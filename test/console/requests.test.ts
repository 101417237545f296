import { before, test } from 'tap'
import { tokenOf } from '../auth/files.ts'
import { startCounting } from '../rollouts/counting-program.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, tenantPath } from './services.ts'

before(addConsole)

test('draws the requests of 30 programs, and keeps those of an abort', { skip: without('chromium') }, async (t) => {
  const { url, page, request, open, put, click, field } = await openServices(t)
  await page.setViewportSize({ width: 1440, height: 900 })
  await put(dev, 'MODE', 1)
  const source = { url, token: tokenOf('ann'), tenant: dev }
  const name = 'web <b>'
  const traffic = (mode: unknown) => ({ total: 20, refused: mode === 1 ? 1 : 8, slow: mode === 1 ? 0 : 10 })
  await startCounting(t, { ...source, name, instances: 4, traffic })
  await startCounting(t, { ...source, name: 'mail', instances: 2, traffic: () => ({}) })
  for (let number = 1; number <= 28; number++) {
    await startCounting(t, { ...source, name: `api-${number}`, instances: 2, traffic: () => ({ total: 40 + number, refused: 1 }) })
  }
  const counted = async () => (await request('GET', `${tenantPath(dev)}/consumers`)).consumers.filter(({ requests }: any) => requests?.total > 0)
  await waitFor(async () => (await counted()).length === 60, 'the counters', 60)
  await open(dev)
  await page.getByRole('row', { name: 'api-1-1' }).getByText(/^\d+ requests: \d+ refused$/).waitFor()

  await open(dev, 'env', 'MODE')
  await click('Edit')
  await field.fill('2')
  await click('Preview')
  await page.getByLabel('Stages').fill('5%:1h')
  await page.getByText('Expected effects on requests').click()
  await page.getByLabel('more slow requests').check()
  await click('Plan rollout')
  await page.getByRole('group', { name: 'Plan of the rollout' }).waitFor()
  await checkAccessibility(t, page, 'form')
  await click('Start rollout')
  const decision = page.getByRole('region', { name: 'Decision' })
  await decision.getByText('Expected: more slow requests').waitFor()

  const requests = page.getByRole('region', { name: 'Requests', exact: true })
  const patiently = { timeout: 240_000 }
  await requests.getByText('None counted yet').first().waitFor(patiently)
  await requests.getByText(/^40 %/).waitFor(patiently)
  await decision.getByText('Paused after an alarm').waitFor(patiently)
  await click('Finish')
  await page.getByRole('dialog').getByText('This stores the change despite an alarm.').waitFor()
  await page.keyboard.press('Escape')
  await checkAccessibility(t, page, 'pause')
  await decision.getByText('Caught before it was stored').waitFor(patiently)
  await page.reload()
  await decision.getByText('repeat the change with --expect refused').waitFor(patiently)
  t.match(await decision.innerText(), /were refused \(40 %\)\. Without it, .* the requests of web <b> in acme/)
  const [own, others] = await requests.locator('tbody').first().getByRole('row').allTextContents()
  t.match(own, /^web <b> alarm: refused.*With the change[\d,]+0 %40 % \(\d+\)50 %/)
  t.match(others, /^Without it[\d,]+0 %5 % \(\d+\)0 %$/)
  t.match(await requests.innerText(), /Show 25 more programs\s+No traffic: mail in acme\/shop\/dev\.$/)
  const box = (await requests.boundingBox())!
  t.ok(box.y + box.height <= 900, 'fits the screen')
  await page.getByText('belongs to the program with the alarm').first().waitFor()
  await checkAccessibility(t, page, 'abort')

  await click('Start again')
  await page.getByLabel('more refused requests').check()
  await click('Start again', page.getByRole('dialog'))
  await t.resolves(decision.getByText('Expected: more refused requests and more slow requests').waitFor())
})

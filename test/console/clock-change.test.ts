import { before, test } from 'tap'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { chooseAction } from './actions.ts'
import { send } from './data.ts'
import { addConsole, openPage } from './page.ts'

before(addConsole)

test('does not guess which of two equal local times a field means', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t, {})
  await send(url, 'POST', 'tenants', { name: 'acme' })
  const page = await openPage(t, url, 'changes', { timezoneId: 'Europe/Berlin' })
  for (const label of ['From', 'Until']) await page.getByLabel(label).fill('2026-10-25T02:30')
  await page.getByRole('button', { name: 'Filter' }).click()
  await page.waitForURL(/until=/)
  t.match(decodeURIComponent(page.url()), 'from=2026-10-25T00:30:00.000Z&until=2026-10-25T01:30:00.000Z')
  await page.goto(`${url}/#/data/acme`)
  await chooseAction(page, 'Revert')
  await page.getByLabel('Time to revert to').fill('2026-10-25T02:30')
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByText('has skipped or repeated this time').waitFor()
})

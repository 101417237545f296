import { before, test } from 'tap'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { checkout, fill, keys, send } from './data.ts'
import { addConsole, checkAccessibility, openFromMore, openPage } from './page.ts'

before(addConsole)

test('expiry', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const page = await openPage(t, url, 'data/acme/settings/checkout')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const read = async (): Promise<{ expiresAt?: string }> => (await fetch(`${url}/${checkout}`)).json() as object
  const save = async (json: string, lifetime?: string): Promise<void> => {
    await click('Edit')
    await page.getByRole('textbox', { name: 'Value' }).fill(json)
    if (lifetime !== undefined) await page.getByLabel('Expires').selectOption(lifetime)
    await click('Preview')
    await click('Save')
    await page.locator('.editor').waitFor({ state: 'detached' })
    await page.locator('.key-facts', { hasText: `Revision ${(await read() as { revision: number }).revision},` }).waitFor()
  }

  await t.test('sets a time, keeps it in an edit, and removes it', async (t) => {
    await save('1', 'In 8 hours')
    await page.getByText('expires in 8 h').waitFor()
    const { expiresAt } = await read()
    await save('2')
    matches(t, await read(), { data: 2, ttlSeconds: 28_800, expiresAt })
    await save('3', 'Never')
    t.equal((await read()).expiresAt, undefined)
  })

  await t.test('shows the permanent value that returns, unless the user declines it', async (t) => {
    await save('4', 'In 1 hour')
    matches(t, await read(), { data: 4, previousJson: '3' })
    await page.getByRole('region', { name: 'Permanent value' }).getByText('3', { exact: true }).waitFor()
    await click('Edit')
    await page.getByLabel('Expires').selectOption('In 1 day')
    await page.getByLabel('Then return to the permanent value').uncheck()
    await page.getByText('The permanent value does not return.').waitFor()
    await click('Cancel')
  })

  await t.test('leaves room for the label of the time', async (t) => {
    await click('Edit')
    const label = (await page.locator('label', { hasText: 'Expires' }).boundingBox())!
    const select = (await page.getByLabel('Expires').boundingBox())!
    t.ok(select.x - label.x > 50)
    await click('Cancel')
  })

  await t.test('lists and revokes a lease, and marks the deletion', async (t) => {
    const { id } = await (await send(url, 'POST', 'leases', { ttlSeconds: 3600, description: '<b>web</b>' })).json() as { id: string }
    await send(url, 'PUT', `${keys}/here`, { data: true, lease: id })
    await page.goto(`${url}/#/data/acme/settings`)
    await page.getByText('ends with a lease').waitFor()
    await openFromMore(page, 'Leases')
    await page.getByRole('row', { name: `${id} <b>web</b> anonymous` }).getByRole('link', { name: 'acme › settings › here' }).waitFor()
    await checkAccessibility(t, page, 'leases')
    page.once('dialog', (question) => { void question.accept() })
    await click(`Revoke ${id}`)
    await page.getByText('There are no leases.').waitFor()
    t.equal((await fetch(`${url}/${keys}/here`)).status, 404)
    await page.getByRole('link', { name: 'Changes' }).click()
    await page.getByText('lease revoked').waitFor()
  })
})

import { before, test } from 'tap'
import { matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

test('the tree and the list of keys', { skip: without('chromium') }, async (t) => {
  const { page, field, request, read, put, open, click } = await openServices(t)
  const tree = page.getByRole('list', { name: 'Tenants' })
  const rowOf = (tenant: string) => tree.getByRole('listitem').filter({ has: page.getByTitle(tenant, { exact: true }) })

  await t.test('collapses a large tree, and searches its hidden tenants', async (t) => {
    await rowOf('acme/service-10').waitFor()
    t.equal(await tree.getByRole('link', { name: 'dev' }).count(), 0)
    await click('Tenants below acme/service-10')
    await rowOf('acme/service-10/dev').waitFor()
    await page.keyboard.press('ArrowLeft')
    await rowOf('acme/service-10/dev').waitFor({ state: 'detached' })
    await page.getByLabel('Search tenants').fill('canary')
    t.strictSame(await tree.getByRole('link').allTextContents(), [`${production}/canary`])
    await page.getByLabel('Search tenants').fill('')
  })

  await t.test('scrolls to the selection, and marks rings and protected tenants', async (t) => {
    await open(production, 'env')
    await page.reload()
    const row = (await rowOf(production).boundingBox())!
    const list = (await page.locator('aside .list').boundingBox())!
    t.ok(row.y >= list.y && row.y + row.height <= list.y + list.height)
    t.equal(await rowOf(production).getByRole('img').getAttribute('title'), 'Changes need approval')
    t.equal(await rowOf('acme/service-38').getByRole('img').getAttribute('title'), 'Read-only')
    t.equal(await rowOf(dev).getByRole('img').count(), 0)
    t.equal(await rowOf(`${production}/canary`).locator('.badge').textContent(), 'ring')
    await page.getByRole('row', { name: /^REGION .* from acme\/shop .* by ann$/ }).waitFor()
    await click(/^Edit REGION/)
    await field.waitFor()
    await checkAccessibility(t, page, 'editor in the list')
  })

  await t.test('edits a number in place, and detects another write', async (t) => {
    await open(dev, 'env')
    await click('Edit WORKERS: 2')
    await field.fill('many')
    await field.press('Enter')
    await page.getByText('Enter a number.').waitFor()
    await put(dev, 'WORKERS', 3)
    await field.fill('12345678901234567890')
    await field.press('Enter')
    await page.getByText('so nothing was saved').waitFor()
    await page.getByRole('button', { name: 'Edit WORKERS: 3' }).waitFor()
    matches(t, await read(dev, 'WORKERS'), { data: 3 })
    await page.getByText('Value 3 → 12345678901234567890').waitFor()
    await field.press('Enter')
    await page.getByRole('row', { name: /^WORKERS .*12345678901234567890 .* by bob$/ }).waitFor()
    t.equal(await page.getByRole('button', { name: 'Edit LIMITS' }).count(), 0, 'an object needs the full editor')
  })

  await t.test('keeps the type of a text, and overrides an inherited value', async (t) => {
    await click(/^Edit REGION/)
    await field.fill('7')
    await click('Save')
    await page.getByRole('row', { name: /^REGION .* overrides acme\/shop/ }).waitFor()
    matches(t, await read(dev, 'REGION'), { data: '7' })
  })

  await t.test('flips a boolean after a confirmation, and undoes this', async (t) => {
    await page.getByRole('switch', { name: 'DEBUG' }).click()
    await page.getByText(`Set DEBUG to false in ${dev}.`).waitFor()
    matches(t, await read(dev, 'DEBUG'), { data: true })
    await page.keyboard.press('Enter')
    await click('Undo')
    matches(t, await read(dev, 'DEBUG'), { data: false })
    await click('Undo the write')
    await page.getByRole('switch', { checked: true }).waitFor()
  })

  await t.test('loads more keys on demand, and clips no table', async (t) => {
    const long = 'x'.repeat(100)
    const changes = Array.from({ length: 50 }, (_, at) => ({ tenant: production, collection: 'env', key: `${long}${at + 10}`, data: long }))
    const { revision } = await request('POST', 'imports', { changes })
    await request('POST', `${tenantPath(production)}/consumers`, {
      name: 'shop', instance: long, revision: revision - 50, rejected: { revision, reason: long }, intervalSeconds: 3600,
    })
    const checkWidths = async (): Promise<void> => {
      for (const width of [360, 1024, 1440]) {
        await page.setViewportSize({ width, height: 900 })
        const clipped = await page.locator('html, .panel').evaluateAll((boxes) => (
          boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.ariaLabel ?? box.tagName)))
        t.strictSame(clipped, [], `${width} pixels`)
      }
    }
    await open(production, 'env')
    await click('Show more keys')
    await page.getByRole('link', { name: `${long}59` }).waitFor()
    await checkWidths()
    await open(production)
    await page.getByRole('region', { name: 'Instances' }).waitFor()
    await checkWidths()
  })
})

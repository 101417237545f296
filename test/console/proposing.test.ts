import { before, test } from 'tap'
import { bearer } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { chooseAction } from './actions.ts'
import { addConsole, openPage } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

test('proposing', { skip: without('chromium') }, async (t) => {
  const { url, page, field, request, read, put, open, click, chooseFile, propose } = await openServices(t)
  const preview = async (button: string, text: string): Promise<void> => {
    await click(button)
    await field.fill(text)
    await click('Preview')
  }

  await t.test('proposes an edit with stages, but not over a value that the user has not seen', async (t) => {
    await open(production, 'env', 'WORKERS')
    await preview('Edit', '16')
    t.equal(await page.getByRole('button', { name: 'Save' }).count(), 0)
    await page.getByLabel('Message').fill('More load')
    await page.getByLabel('Stages').fill('canary')
    await click('Propose')
    await page.getByRole('alert').getByText('PERCENTAGE:DURATION').waitFor()
    await page.getByLabel('Stages').fill('canary:10m')
    await put(production, 'WORKERS', 9)
    await field.press('Control+Enter')
    await page.getByText('Another write changed this key').waitFor()
    matches(t, await propose(), {
      author: 'bob', message: 'More load', stages: [{ ring: 'canary', seconds: 600 }], changes: [{ key: 'WORKERS', before: 9, data: 16 }],
    })
    matches(t, await read(production, 'WORKERS'), { data: 9 })
  })

  await t.test('proposes a new key with its collection, an override and a deletion', async (t) => {
    await open(production, 'flags', 'beta')
    await preview('Create', 'true')
    matches(t, await propose(), { changes: [{ type: 'collection-create' }, { key: 'beta', data: true }] })
    await open(production, 'env')
    await click(/^Edit REGION/)
    await field.fill('us')
    matches(t, await propose(), { changes: [{ tenant: production, key: 'REGION', data: 'us' }] })
    await open(production, 'env', 'DEBUG')
    await click('Delete')
    matches(t, await propose(), { changes: [{ type: 'delete', key: 'DEBUG' }] })
  })

  await t.test('proposes a promotion, a revert and an undo', async (t) => {
    await page.goto(`${url}/#/compare?tenant=${dev}&tenant=${production}&collection=env`)
    await page.getByRole('checkbox', { name: 'WORKERS' }).check()
    await click('Promote 1 key')
    await page.getByRole('combobox', { name: /^To/ }).selectOption(production)
    matches(t, await propose(), { changes: [{ before: 9, data: 2 }] })
    await open(production, 'env', 'WORKERS')
    await page.locator('.history summary').last().click()
    await click('Revert to this revision')
    matches(t, await propose(), { changes: [{ before: 9, data: 8 }] })
    await page.goto(`${url}/#/changes/${(await put(production, 'DEBUG', true)).revision}`)
    await click(/^Undo/)
    matches(t, await propose(), { changes: [{ before: true, data: false }] })
  })

  await t.test('proposes an import, and undoes it after the approval without a second person', async (t) => {
    await open(production, 'env')
    await chooseAction(page, 'Import')
    await chooseFile('WORKERS=many')
    await request('POST', `proposals/${(await propose()).id}/approve`, {})
    const imported = await read(production, 'WORKERS')
    t.equal(imported.data, 'many')
    await page.goto(`${url}/#/changes/${imported.revision}`)
    await page.getByRole('heading', { name: `Revision ${imported.revision}` }).waitFor()
    await click(/^Undo/)
    await click('Undo the write', page.getByRole('form'))
    await page.getByRole('form').waitFor({ state: 'detached' })
    matches(t, await read(production, 'WORKERS'), { data: 9 })
  })

  await t.test('lets a writer choose between a proposal and a write', async (t) => {
    await open(dev, 'env', 'DEBUG')
    await click('Delete')
    matches(t, await propose(), { state: 'open' })
    await open(dev, 'env', 'DEBUG')
    await click('Delete')
    await page.getByLabel('Message').fill('Überflüssig ✓')
    await click('Delete')
    await page.locator('.history').getByText('Überflüssig ✓').waitFor()
    await t.rejects(read(dev, 'DEBUG'), /KEY_NOT_FOUND/)
  })

  await t.test('proposes or creates a ring, and starts a rollout', async (t) => {
    const nameRing = async (tenant: string): Promise<void> => {
      await open(tenant)
      await chooseAction(page, 'New ring')
      await page.getByRole('dialog').getByLabel('Name').fill('early')
    }
    await nameRing(production)
    await request('POST', `proposals/${(await propose()).id}/approve`, {})
    matches(t, await request('GET', tenantPath(`${production}/early`)), { ring: true })
    await nameRing(dev)
    await page.getByText('Recipients of sealed values').waitFor()
    t.equal(await page.locator('[aria-label=Rings]').count(), 0, 'a tenant without rings has no such section')
    await click('Create')
    await page.getByRole('region', { name: 'Rings' }).getByRole('link', { name: 'early' }).waitFor()
    await open(dev, 'env', 'WORKERS')
    await preview('Edit', '3')
    await page.getByLabel('Stages').fill('early:1h')
    await click('Plan rollout')
    await click('Start rollout')
    await page.waitForURL(/#\/rollouts\/\d+$/)
    matches(t, await request('GET', 'rollouts'), { rollouts: [{ needsApproval: false, stages: [{ ring: 'early' }] }] })
    matches(t, await read(dev, 'WORKERS'), { data: 2 })
  })

  await t.test('lets only an administrator erase a proposal, and updates the pages of others', async (t) => {
    const changes = [{ tenant: production, collection: 'env', key: 'DB', data: 'hunter2' }]
    const { id } = await request('POST', 'imports', { changes, propose: true })
    await request('POST', `proposals/${id}/withdraw`, {})
    await page.goto(`${url}/#/proposals/${id}`)
    await page.getByText('hunter2').waitFor()
    t.equal(await page.getByRole('button', { name: 'Erase values' }).count(), 0)
    const admin = await openPage(t, url, `proposals/${id}`, { extraHTTPHeaders: bearer('ann') })
    await click('Erase values', admin)
    await click('Erase', admin)
    for (const each of [admin, page]) {
      await each.getByText('ann erased the values').waitFor()
      t.equal(await each.getByText('hunter2').count(), 0)
    }
  })
})

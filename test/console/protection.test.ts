import type { Page } from 'playwright-core'
import { before, test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { actionOf, chooseAction } from './actions.ts'
import { send } from './data.ts'
import { addConsole, checkAccessibility, openPage } from './page.ts'
import { tenantPath } from './services.ts'

before(addConsole)

const [dev, production, checkout, mail] = ['acme/dev', 'acme/production', 'acme/production/checkout', 'acme/production/mail']

/** Cy and Dee have rights on one service only. */
const identities = {
  ann: { read: ['*'], write: ['*'], approve: ['*'], admin: true },
  cy: { read: [checkout], write: [checkout] },
  dee: { read: [checkout], propose: [checkout] },
}

const values = {
  acme: { config: { timeoutMs: 100, region: 'eu' } },
  [dev]: { env: { WORKERS: 2 } },
  [production]: { config: { region: 'us' } },
  [checkout]: { env: { WORKERS: 8, DEBUG: false }, switches: { stop: false } },
  [mail]: { env: { WORKERS: 1 } },
}

const firstChanges = [
  ...Object.entries(values).flatMap(([tenant, collections]) => [
    { type: 'tenant-create', tenant },
    ...Object.entries(collections).flatMap(([collection, own]) => [
      { type: 'collection-create', tenant, collection },
      ...Object.entries(own).map(([key, data]) => ({ tenant, collection, key, data })),
    ]),
  ]),
  ...['acme', production].map((tenant) => ({ type: 'collection-update', tenant, collection: 'config', shared: true })),
]

const hostile = '<img src=x onerror=alert(1)> "212" \u202Eevil'

test('protection and freeze', { skip: without('chromium') }, async (t) => {
  const { config } = files(t, { tokens: Object.keys(identities), policy: { identities } })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_TOKENS: config.authTokens, CHANGEWELL_AUTH_POLICY: config.authPolicy,
  })
  const request = async (method: string, path: string, body?: object): Promise<any> => (
    await (await send(url, method, path, body, bearer('ann'))).json())
  await request('POST', 'imports', { changes: firstChanges })
  await request('PUT', `${tenantPath(checkout)}/collections/env/keys/WORKERS`, { data: 9 })
  const read = async (tenant: string, collection: string, key: string): Promise<unknown> => (
    await request('GET', `${tenantPath(tenant)}/collections/${collection}/keys/${key}`)).data
  const lastChange = async (): Promise<any> => {
    const { revision } = await request('GET', 'cluster')
    return (await request('GET', `changes?since=${revision - 1}`)).changes[0]
  }

  const userOf = (page: Page) => {
    const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true })
    const form = page.locator('form')
    return {
      page,
      button,
      form,
      click: (name: string | RegExp) => button(name).last().click(),
      choose: (name: string) => chooseAction(page, name),
      action: (name: string) => actionOf(page, name),
      field: page.getByRole('textbox', { name: 'Value' }),
      plan: page.getByRole('group', { name: 'Plan of the rollout' }),
      freeze: page.getByRole('note', { name: 'Freeze' }),
      async open (...path: string[]): Promise<void> {
        await page.goto(`${url}/#/data/${path.map(encodeURIComponent).join('/')}`)
        await page.getByRole('heading', { name: path.at(-1)!, exact: true }).waitFor()
      },
      async chooseEmergency (reason: string): Promise<void> {
        await page.getByLabel('Emergency write').check()
        await page.getByLabel('Reason for the emergency').fill(reason)
      },
      /** Waits for the page of a new rollout, aborts the rollout, and returns it. */
      async started (): Promise<any> {
        await page.getByText('This rollout has started, but its changes are not written yet.').waitFor()
        const id = page.url().split('/').at(-1)
        const rollout = await request('GET', `proposals/${id}`)
        await request('POST', `rollouts/${id}/abort`, {})
        return rollout
      },
    }
  }
  const signIn = async (name: string) => userOf(await openPage(t, url, '', { extraHTTPHeaders: bearer(name) }))
  const [ann, cy, dee] = [await signIn('ann'), await signIn('cy'), await signIn('dee')]
  const stages = [{ ring: '5%', seconds: 600 }, { ring: '25%', seconds: 1800 }]
  // Without a program, a rollout would skip its stages.
  for (const tenant of [checkout, mail]) {
    for (const instance of ['a', 'b']) {
      const replica = await openReplica({ url, token: tokenOf('ann'), tenant, inherit: true, consumer: { name: 'web', instance } })
      t.teardown(() => replica.close())
    }
  }

  await t.test('lets an administrator protect a tenant, and marks it for others without a reload', async (t) => {
    await cy.open(checkout)
    await cy.action('Freeze').waitFor({ state: 'attached' })
    t.equal(await cy.action('Protect').count(), 0)
    await ann.open(production)
    await ann.choose('Protect')
    await ann.page.getByRole('textbox', { name: /^Stages/ }).fill('5%:10m,25%:30m')
    await ann.page.getByLabel('Exempt collections').fill('switches')
    await ann.click('Protect')
    await cy.page.getByText(`${production} is protected with the stages 5%:10m,25%:30m. Exempt: switches.`).waitFor()
    matches(t, await request('GET', 'protections'), { protections: [{ tenant: production, stages, exempt: ['switches'] }] })
    t.equal(await cy.page.getByRole('link', { name: production, exact: true }).count(), 0, 'no link to an unreadable tenant')
    const marked = ann.page.locator('.tree-row', { has: ann.page.getByRole('img', { name: 'Protected' }) })
    t.strictSame(await marked.getByRole('link').allTextContents(), ['production', 'checkout', 'mail'])
  })

  await t.test('starts a rollout for an edit and a deletion, after a preview with its plan', async (t) => {
    await cy.open(checkout, 'env', 'WORKERS')
    await cy.click('Edit')
    await cy.field.fill('16')
    await cy.click('Preview')
    await cy.plan.getByText('updates 2 instances').waitFor()
    t.equal(await cy.button('Save').count(), 0)
    await checkAccessibility(t, cy.page, 'editor')
    await cy.click('Start rollout')
    matches(t, await cy.started(), { author: 'cy', stages, changes: [{ key: 'WORKERS', data: 16 }] })
    await cy.open(checkout, 'env', 'DEBUG')
    await cy.click('Delete')
    await cy.click('Start rollout')
    matches(t, await cy.started(), { stages, changes: [{ type: 'delete', key: 'DEBUG' }] })
    t.equal(await read(checkout, 'env', 'WORKERS'), 9)
  })

  await t.test('sends a possible secret for a plan only after a click', async (t) => {
    const sent: string[] = []
    cy.page.on('request', (each) => { if (each.postData()?.includes('hunter2')) sent.push(new URL(each.url()).pathname) })
    await cy.open(checkout, 'env', 'DB_PASSWORD')
    await cy.click('Create')
    await cy.field.fill('"hunter2-hunter2"')
    await cy.click('Preview')
    await cy.button('Plan rollout').waitFor()
    t.strictSame(sent, [])
    await cy.click('Plan rollout')
    await cy.plan.waitFor()
    t.strictSame(sent, ['/imports'])
    await cy.click('Cancel')
  })

  await t.test('starts a rollout for an import, a revert, a promotion and the end of sharing', async (t) => {
    const start = async (): Promise<any> => {
      await ann.plan.waitFor()
      await ann.click('Start rollout')
      return await ann.started()
    }
    await ann.open(checkout, 'env')
    await ann.choose('Import')
    await ann.page.getByLabel('File with').setInputFiles({ name: 'a.env', mimeType: 'text/plain', buffer: Buffer.from('MODE=fast') })
    matches(t, await start(), { stages, changes: [{ key: 'MODE' }] })
    await ann.open(checkout, 'env', 'WORKERS')
    await ann.page.locator('.history summary').last().click()
    await ann.click('Revert to this revision')
    matches(t, await start(), { stages, changes: [{ data: 8 }] })
    await ann.page.goto(`${url}/#/compare?tenant=${dev}&tenant=${checkout}&collection=env`)
    await ann.page.getByRole('checkbox', { name: 'WORKERS' }).check()
    await ann.click('Promote 1 key')
    await ann.page.getByRole('combobox', { name: /^To/ }).selectOption(checkout)
    matches(t, await start(), { stages, changes: [{ data: 2 }] })
    await ann.open('acme', 'config')
    await ann.choose('Unshare')
    matches(t, await start(), { stages, changes: [{ type: 'collection-update' }] })
  })

  await t.test('stages a value of an ancestor only if it reaches the protected tenant', async (t) => {
    await ann.open('acme', 'config')
    await ann.click(/^Edit timeoutMs/)
    await ann.field.fill('300')
    await ann.form.getByText(`${production} is protected`).waitFor()
    await ann.click('Plan rollout')
    await ann.plan.getByText('updates 4 instances').waitFor()
    await ann.click('Start rollout')
    matches(t, await ann.started(), { stages, changes: [{ tenant: 'acme', data: 300 }] })
    await ann.open('acme', 'config')
    await ann.click(/^Edit region/)
    await ann.field.fill('asia')
    await ann.form.getByText(`overridden in ${production}`).waitFor()
    t.equal(await ann.form.getByRole('note').count(), 0)
    await ann.click('Save')
    await ann.page.getByText('Saved region in acme').waitFor()
  })

  await t.test('saves in an exempt collection, and proposes a revert with the stages', async (t) => {
    await cy.open(checkout, 'switches')
    await cy.page.getByRole('switch').click()
    await cy.click('Save')
    await cy.page.getByText('Saved stop').waitFor()
    await dee.open(checkout, 'env', 'WORKERS')
    await dee.page.locator('.history summary').last().click()
    await dee.click('Revert to this revision')
    await dee.form.getByText('The approval starts a rollout.').waitFor()
    t.equal(await dee.page.getByLabel('Emergency write').count(), 0)
    await dee.click('Propose')
    await dee.page.waitForURL(/#\/proposals\/\d+$/)
    const proposal = await request('GET', new URL(dee.page.url()).hash.slice(2))
    matches(t, proposal, { state: 'open', stages })
    await request('POST', `proposals/${proposal.id}/reject`, { reason: 'Not now' })
  })

  await t.test('starts the rollout even if the page does not know the protection', async (t) => {
    const stale = await signIn('cy')
    await stale.page.route('**/protections', (route) => route.fulfill({ json: { protections: [], freezes: [] } }))
    await stale.page.reload()
    await stale.open(checkout, 'env')
    await stale.click(/^Edit WORKERS/)
    await stale.field.fill('10')
    await stale.click('Save')
    matches(t, await stale.started(), { stages, changes: [{ data: 10 }] })
    await stale.page.close()
  })

  await t.test('shows a freeze on the first page and at a paused rollout, with its reason as text', async (t) => {
    await request('PUT', `${tenantPath(mail)}/protection`, { stages: [{ ring: '50%', seconds: 600 }] })
    const changes = [{ tenant: 'acme', collection: 'config', key: 'timeoutMs', data: 200 }]
    const { id } = await request('POST', 'imports', { changes, rollout: true })
    await ann.page.goto(`${url}/#/rollouts/${id}`)
    await ann.page.getByRole('listitem').filter({ has: ann.page.getByRole('heading', { name: '50%', exact: true }) }).getByText(`of ${mail}`).waitFor()
    await dee.open(checkout)
    await dee.page.getByRole('note', { name: 'Protection' }).waitFor()
    t.equal(await dee.action('Freeze').count(), 0)
    await dee.page.goto(`${url}/#/`)

    await cy.open(checkout)
    await cy.choose('Freeze')
    await cy.page.getByLabel('Reason').fill(hostile)
    await cy.click('Freeze')
    const frozenRow = dee.page.getByRole('row').filter({ hasText: 'Frozen' })
    t.equal(await frozenRow.locator('q').textContent(), hostile.replace('\u202E', '<U+202E>'))
    await dee.open(checkout)
    for (const { page, freeze } of [cy, dee, ann]) {
      await freeze.getByText(`${checkout} is frozen`).waitFor()
      t.equal(await freeze.locator('q').textContent(), hostile.replace('\u202E', '<U+202E>'))
      t.match(await freeze.textContent(), /cy, \d+ s ago/)
      await checkAccessibility(t, page, page.url())
      await page.setViewportSize({ width: 360, height: 800 })
      t.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'fits a phone')
      await page.setViewportSize({ width: 1280, height: 800 })
    }
    await ann.freeze.getByText('The rollout continues by itself').waitFor()
    await request('POST', `rollouts/${id}/abort`, {})
  })

  await t.test('offers no rollout after a freeze has refused the preview', async (t) => {
    await cy.open(checkout, 'env', 'WORKERS')
    await cy.click('Edit')
    await cy.field.fill('3')
    await cy.click('Preview')
    await cy.form.getByText('this change needs an emergency write').waitFor()
    t.strictSame([await cy.freeze.count(), await cy.button('Start rollout').isDisabled()], [1, true])
    await cy.chooseEmergency('Overload')
    t.ok(await cy.button('Save as an emergency').isEnabled())
    await cy.click('Cancel')
  })

  await t.test('writes during a freeze only as an emergency with a reason, and undoes without one', async (t) => {
    // The last byte of this text is a space in Latin-1.
    const reason = 'База перегружена 数据库 voilà'
    await cy.open(checkout, 'env')
    await cy.click(/^Edit WORKERS/)
    await cy.field.fill('2')
    await cy.page.getByLabel('Emergency write').waitFor()
    t.equal(await cy.freeze.getByText(`${checkout} is frozen`).count(), 1)
    await cy.click('Start rollout')
    await cy.form.getByRole('alert').getByText('frozen').waitFor()
    await cy.chooseEmergency(' ')
    await cy.click('Save as an emergency')
    await cy.form.getByRole('alert').getByText('Enter the reason').waitFor()
    await cy.chooseEmergency(reason)
    await checkAccessibility(t, cy.page, 'emergency')
    await cy.click('Save as an emergency')
    await cy.page.getByText('Saved WORKERS').waitFor()
    matches(t, await lastChange(), { key: 'WORKERS', data: 2, emergency: reason })
    await cy.click('Undo')
    await cy.form.getByText('This write needs no stages').waitFor()
    await cy.click('Undo the write')
    await cy.form.waitFor({ state: 'detached' })
    t.equal(await read(checkout, 'env', 'WORKERS'), 9)
  })

  await t.test('previews an import and a revert during a freeze, and makes them as emergencies', async (t) => {
    await cy.choose('Import')
    await cy.page.getByLabel('File with').setInputFiles({ name: 'a.env', mimeType: 'text/plain', buffer: Buffer.from('MODE=safe') })
    await cy.chooseEmergency(hostile)
    await cy.click('Import as an emergency')
    await cy.page.getByText('Imported 1 key').waitFor()
    matches(t, await lastChange(), { key: 'MODE', emergency: hostile })
    await cy.open(checkout, 'env', 'WORKERS')
    await cy.page.locator('.history summary').last().click()
    await cy.click('Revert to this revision')
    await cy.chooseEmergency('Too many')
    await cy.click(/^Revert to revision \d+ as an emergency$/)
    await cy.page.getByText('Reverted WORKERS').waitFor()
    matches(t, await lastChange(), { data: 8, emergency: 'Too many' })
  })

  await t.test('says that a freeze above remains, and ends freezes and protections', async (t) => {
    await request('PUT', `${tenantPath(production)}/freeze`, { reason: 'Incident 213' })
    await cy.open(checkout)
    await cy.choose('Unfreeze')
    await cy.click('Unfreeze')
    await cy.page.getByText(`${checkout} stays frozen because of ${production}.`).waitFor()
    await ann.open(production)
    for (const name of ['Unfreeze', 'Unprotect']) {
      await ann.choose(name)
      await ann.click(name)
      await ann.action(name).waitFor({ state: 'detached' })
    }
    await cy.freeze.waitFor({ state: 'detached' })
    matches(t, await request('GET', 'protections'), { protections: [{ tenant: mail }], freezes: [] })
  })

  await t.test('shows no error for a node without protections, but warns of another failure', async (t) => {
    const { page, open, action } = await signIn('cy')
    let status = 404
    await page.route('**/protections', (route) => route.fulfill({ status, json: { detail: 'No answer.' } }))
    await Promise.all([page.reload(), page.waitForEvent('requestfinished', (each) => each.url().endsWith('/protections'))])
    await page.getByRole('table', { name: 'Services' }).waitFor()
    t.equal(await page.getByText('No answer.').count(), 0)
    await open(checkout)
    await page.getByRole('region', { name: 'Instances' }).waitFor()
    t.strictSame([await action('Freeze').count(), await page.getByRole('alert').count()], [0, 0])
    status = 503
    await page.goto(`${url}/#/`)
    await page.getByText('The list of freezes can be outdated. No answer.').waitFor()
  })
})

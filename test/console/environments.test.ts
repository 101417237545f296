import type { Locator, Page } from 'playwright-core'
import { before, test } from 'tap'
import { files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { actionOf, chooseAction, openActions } from './actions.ts'
import { send } from './data.ts'
import { addConsole, changedLines, checkAccessibility, openFromMore, openPage } from './page.ts'

before(addConsole)

const [dev, staging, production] = ['acme/dev', 'acme/staging', 'acme/production']

const config = (tenant: string): string => `tenants/${encodeURIComponent(tenant)}/collections/config`

const http = { pool: { size: 10, idleSeconds: 30 }, timeoutMs: 250, hosts: ['a', 'b'] }

const nginx = (port: number): string => `server {\n  server_name shop;\n  listen ${port};\n}\n`

const values: Record<string, Record<string, unknown>> = {
  acme: { currency: 'EUR', http, nginx: nginx(80) },
  [dev]: {},
  [staging]: { http: { ...http, timeoutMs: 800 }, nginx: nginx(8080), url: `https://${'x'.repeat(300)}/staging` },
  [production]: { url: `https://${'x'.repeat(300)}/production` },
}

const ann = { authorization: `Basic ${btoa('ann:ann')}` }

async function signIn (page: Page, user: string): Promise<void> {
  await page.evaluate((header) => sessionStorage.setItem('authorization', header), `Basic ${btoa(`${user}:${user}`)}`)
  await page.reload()
}

function cellOf (page: Page, key: string, column: number): Locator {
  return page.locator('.compare tbody tr').filter({ has: page.locator('th').getByText(key, { exact: true }) }).locator('.cell').nth(column)
}

/** Returns the texts of the cells by key. */
async function tableOf (page: Page): Promise<Record<string, string[]>> {
  return Object.fromEntries(await page.locator('.compare tbody tr').evaluateAll((rows) => rows.map((row) => [
    row.querySelector('th')!.textContent,
    [...row.querySelectorAll<HTMLElement>('.cell')].map((cell) => cell.innerText.replace(/\s+/g, ' ')),
  ])))
}

test('environments', { skip: without('chromium') }, async (t) => {
  const { config: auth } = files(t, {
    users: ['ann', 'bob'],
    policy: { identities: { ann: { read: ['*'], write: ['*'], admin: true }, bob: { read: [staging, production], write: [staging] } } },
  })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_HTPASSWD: auth.authHtpasswd, CHANGEWELL_AUTH_POLICY: auth.authPolicy,
  })
  const request = async (method: string, path: string, body?: object): Promise<Record<string, unknown>> => (
    await (await send(url, method, path, body, ann)).json() as Record<string, unknown>)
  const put = (tenant: string, key: string, data: unknown) => request('PUT', `${config(tenant)}/keys/${key}`, { data })
  const effective = (tenant: string, key: string) => request('GET', `${config(tenant)}/keys/${key}?inherit=true`)
  for (const [tenant, own] of Object.entries(values)) {
    await request('POST', 'tenants', { name: tenant })
    if (tenant !== dev) await request('POST', `tenants/${encodeURIComponent(tenant)}/collections`, { name: 'config' })
    for (const [key, data] of Object.entries(own)) await put(tenant, key, data)
  }
  const page = await openPage(t, url, 'data/acme/config')
  await signIn(page, 'ann')
  const open = (path: string) => page.goto(`${url}/#/${path}`)
  const click = (name: string | RegExp, part: Page | Locator = page) => part.getByRole('button', { name, exact: true }).click()
  const dialog = page.getByRole('dialog')

  await t.test('shares a collection, and shows the source of inherited keys', async (t) => {
    await chooseAction(page, 'Share')
    await click('Start sharing')
    await actionOf(page, 'Unshare').waitFor({ state: 'attached' })
    await page.getByRole('link', { name: 'dev', exact: true }).click()
    await page.getByRole('row', { name: 'config from acme' }).getByRole('link').click()
    await page.getByRole('row', { name: /^currency .*"EUR" from acme/ }).getByRole('link').click()
    await page.getByText('inherited from acme').waitFor()
    t.equal(await page.getByRole('button', { name: 'Delete' }).count(), 0)
    t.equal(await page.getByRole('alert').count(), 0)
  })

  await t.test('compares the environments in the order of a rollout, and shows the parts that differ', async (t) => {
    await openFromMore(page, 'Compare')
    await cellOf(page, 'url', 3).waitFor()
    t.strictSame(await page.locator('.column a').allTextContents(), ['acme', dev, staging, production])
    t.strictSame(await tableOf(page), {
      currency: ['"EUR"', '"EUR" from acme', '"EUR" from acme', '"EUR" from acme'],
      http: ['timeoutMs: 250 + 3 equal', 'timeoutMs: 250 from acme + 3 equal', '≠ timeoutMs: 800 overrides acme + 3 equal', '≠ timeoutMs: 250 from acme + 3 equal'],
      nginx: ['listen 80; + 3 equal', 'listen 80; from acme + 3 equal', '≠ listen 8080; overrides acme + 3 equal', '≠ listen 80; from acme + 3 equal'],
      url: ['not set', 'not set', '≠ …xxxxxxx/staging"', '≠ …xxxxxxx/production"'],
    })
    await checkAccessibility(t, page, 'table')
  })

  await t.test('keeps columns and filters in the address', async (t) => {
    const address = page.url()
    await click(`Hide ${dev}`)
    await page.getByRole('link', { name: dev }).waitFor({ state: 'detached' })
    await click(/^Overridden/)
    await cellOf(page, 'url', 0).waitFor({ state: 'detached' })
    await page.keyboard.press('/')
    await page.keyboard.type('GIN')
    await page.waitForURL(/search=GIN/)
    await page.reload()
    await cellOf(page, 'nginx', 0).waitFor()
    t.strictSame(Object.entries(await tableOf(page)).map(([key, cells]) => [key, cells.length]), [['nginx', 3]])
    await page.goto(address)
    await cellOf(page, 'url', 3).waitFor()
    t.equal(await page.getByRole('searchbox').inputValue(), '')
  })

  await t.test('overrides a value and resets it, with the keyboard', async (t) => {
    await cellOf(page, 'http', 0).focus()
    for (const key of ['ArrowRight', 'ArrowUp', 'Enter']) await page.keyboard.press(key)
    await dialog.getByRole('button', { name: 'Override' }).press('Enter')
    await dialog.locator('textarea:focus').waitFor()
    await page.keyboard.press('Control+A')
    await page.keyboard.type('USD')
    await dialog.getByText('Value "EUR" → "USD"').waitFor()
    page.once('dialog', (question) => { void question.dismiss() })
    await page.keyboard.press('Escape')
    await page.keyboard.press('Control+Enter')
    t.strictSame(await changedLines(dialog), ['-"EUR"', '+"USD"'])
    await page.keyboard.press('Control+Enter')
    await cellOf(page, 'currency', 1).getByText('overrides acme').waitFor()
    matches(t, await effective(dev, 'currency'), { from: dev, data: 'USD' })

    // The focus has returned to the cell.
    await page.keyboard.press('Enter')
    await openActions(dialog)
    await checkAccessibility(t, page, 'menu')
    // Escape closes only the menu, whose third item resets the value.
    for (const key of ['Tab', 'Escape', 'Enter', 'Tab', 'Tab', 'Tab', 'Enter']) await page.keyboard.press(key)
    t.strictSame(await changedLines(dialog.getByRole('form', { name: 'Reset to default' })), ['-"USD"', '+"EUR"'])
    await page.keyboard.press('Enter')
    await cellOf(page, 'currency', 1).getByText('from acme').waitFor()
    matches(t, await effective(dev, 'currency'), { from: 'acme', data: 'EUR' })
  })

  await t.test('marks the lines that violate a schema, and says whom a shared value reaches', async (t) => {
    const schema = { properties: { timeoutMs: { type: 'integer' }, hosts: { items: { type: 'string' } }, 'a/b': { required: ['c'] } } }
    await request('PUT', `${config('acme')}/schemas/http`, { schema })
    await cellOf(page, 'http', 0).click()
    await click('Edit')
    await dialog.getByText(`This change reaches ${dev} and ${production}. It is overridden in ${staging}.`).waitFor()
    const editor = dialog.getByRole('textbox', { name: 'Value' })
    await editor.fill('{\n"pool": { "timeoutMs": "[,{" },\n"hosts": ["a",\n7],\n\n"timeoutMs": "25O",\n"a\\u002fb": {}\n}')
    await click('Line 6')
    t.equal(await editor.evaluate(({ value, selectionStart, selectionEnd }: HTMLTextAreaElement) => value.slice(selectionStart, selectionEnd)), '"25O"')
    t.strictSame(await dialog.locator('.marks .invalid').allTextContents(), [
      '7],must be string', '"timeoutMs": "25O",must be integer', '"a\\u002fb": {}must have required property \'c\'',
    ])
    t.ok(await dialog.getByRole('button', { name: 'Preview' }).isDisabled())
    await checkAccessibility(t, page, 'editor')
    await editor.fill(JSON.stringify({ ...http, timeoutMs: 300 }))
    await dialog.getByText('must be integer').first().waitFor({ state: 'detached' })
    await click('Preview')
    await click('Save')
    await cellOf(page, 'http', 3).getByText('300').waitFor()
  })

  await t.test('promotes chosen keys as previewed, and shows how they reach the instances', async (t) => {
    const report = (name: string, fields: object) => request('POST', `tenants/${encodeURIComponent(production)}/consumers`, {
      name, inherit: true, intervalSeconds: 3600, ...fields,
    })
    await page.getByRole('checkbox', { name: 'Choose all keys' }).check()
    await page.getByRole('checkbox', { name: 'url' }).uncheck()
    // Both tenants inherit one of the chosen keys.
    await click('Promote 3 keys')
    const target = dialog.getByRole('combobox', { name: /^To/ })
    t.equal(await target.inputValue(), '')
    await target.selectOption(production)
    await dialog.getByText('+  listen 8080;').waitFor()
    await dialog.getByText('-  listen 80;').waitFor()
    await checkAccessibility(t, page, 'promotion')
    const { revision: previous } = await put(staging, 'nginx', nginx(8443))
    for (const name of ['shop', 'proxy']) await report(name, { revision: previous })
    await dialog.getByLabel('Message').fill('Release 42')
    await click(`Promote to ${production}`)
    await dialog.getByText('The data has changed since the preview.').waitFor()
    await dialog.getByText('+  listen 8443;').waitFor()
    matches(t, await effective(production, 'nginx'), { from: 'acme' })
    await click(`Promote to ${production}`)
    await page.getByText(`Promoted 2 keys from ${staging} to ${production}. 0 of 2 instances run with it; proxy and shop do not have it yet.`).waitFor()
    const promoted = await effective(production, 'nginx')
    matches(t, promoted, { from: production, data: nginx(8443) })
    matches(t, await effective(production, 'url'), { data: values[production]!.url })

    await report('shop', { revision: promoted.revision })
    await report('proxy', { revision: previous, rejected: { revision: promoted.revision, reason: 'port 8443 is in use' } })
    await page.getByText('1 of 2 instances runs with it; proxy rejects it.').waitFor()
    await page.getByText('port 8443 is in use').waitFor()
    await checkAccessibility(t, page, 'consumers of a write')
    const address = page.url()
    await open('data/acme')
    await page.getByRole('row', { name: `proxy rejected Revision ${promoted.revision}: port 8443 is in use ${production} ${previous} 2 changes` }).waitFor()
    await page.getByRole('row', { name: `shop current ${production} ${promoted.revision} none` }).waitFor()
    await page.goto(address)
  })

  await t.test('follows the writes of other clients, and the end of sharing', async (t) => {
    await cellOf(page, 'currency', 3).waitFor()
    await put('acme', 'currency', 'CHF')
    await cellOf(page, 'currency', 3).getByText('CHF').waitFor()
    await request('DELETE', `${config('acme')}/sharing`)
    await cellOf(page, 'currency', 3).getByText('not set').waitFor()
    t.equal(await page.getByRole('alert').count(), 0)
  })

  await t.test('describes sharing, schemas and promotions in the history and in a revert', async (t) => {
    await open('changes')
    await page.getByRole('link', { name: 'Set the schema for http' }).click()
    await page.getByRole('heading', { name: 'Schema' }).waitFor()
    await page.goBack()
    await page.getByRole('link', { name: `nginx promoted from ${staging}` }).click()
    await page.getByText(`${staging} at revision`).waitFor()
    await page.getByRole('link', { name: `${production} › config › nginx` }).click()
    await page.locator('.history').getByText(`promoted from ${staging}`).waitFor()
    await open(`changes/${(await effective('acme', 'currency')).revision}`)
    await chooseAction(page, 'Revert the collection to before this write')
    await page.getByText('collection-update acme › config Start sharing').waitFor()
    await click(/^Revert to revision/)
    await actionOf(page, 'Unshare').waitFor({ state: 'attached' })
    matches(t, await effective(production, 'currency'), { from: 'acme', data: 'EUR' })
  })

  await t.test('lists the inherited changes of a tenant, and what the end of sharing would take', async (t) => {
    await open(`changes?tenant=${production}`)
    const inherited = page.getByRole('region', { name: 'Inherited changes' })
    await inherited.getByRole('link', { name: /currency from acme.*CHF/ }).waitFor()
    await inherited.getByRole('link', { name: 'Stop sharing' }).waitFor()
    await checkAccessibility(t, page, 'inherited changes')
    await open('data/acme/config')
    await chooseAction(page, 'Unshare')
    await page.getByText(`${dev}, ${production}, ${staging} lose 1 inherited key: currency`).waitFor()
  })

  await t.test('hints at an inherited key with a similar name', async (t) => {
    await open(`data/${encodeURIComponent(production)}/config/Curency`)
    await page.getByText('Did you mean the existing key').getByRole('link', { name: 'currency' }).click()
    await t.resolves(page.getByText('inherited from acme').waitFor())
  })

  await t.test('promotes from the tenant on whose page the comparison was opened', async (t) => {
    await open(`data/${encodeURIComponent(dev)}`)
    await chooseAction(page, 'Compare')
    await click('Promote all keys')
    t.equal(await dialog.getByRole('combobox', { name: /^From/ }).inputValue(), dev)
    t.equal(await dialog.getByRole('combobox', { name: /^To/ }).inputValue(), '')
    await page.keyboard.press('Escape')
  })

  await t.test('sets a schema only by force if existing values violate it', async (t) => {
    await open(`data/${encodeURIComponent(staging)}/config`)
    await chooseAction(page, 'Schemas')
    await page.getByRole('region', { name: 'Schemas' }).getByText('from acme').waitFor()
    await click('New schema')
    await page.getByLabel('Key or pattern').fill('u*')
    await page.getByRole('textbox', { name: 'JSON Schema' }).fill('{ "maxLength": 20 }')
    await click('Preview')
    await click('Save')
    await page.getByRole('alert').getByText(`${staging} › config › url`).waitFor()
    await page.getByLabel('Save the schema although').check()
    await click('Save')
    await page.getByText('u*', { exact: true }).waitFor()
    matches(t, await request('GET', `${config(staging)}/schemas/u*`), { from: staging, schema: { maxLength: 20 } })
  })

  await t.test('shows a reader without the right for the parent its inherited values, on a narrow screen', async (t) => {
    await page.setViewportSize({ width: 360, height: 740 })
    await open(`compare?tenant=acme&tenant=${staging}&tenant=${production}&collection=config`)
    await signIn(page, 'bob')
    await page.getByText('You may not read acme.').waitFor()
    t.strictSame((await tableOf(page)).currency, ['"EUR" from acme', '"EUR" from acme'])
    t.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page fits the screen')
    await put('acme', 'currency', 'GBP')
    await cellOf(page, 'currency', 1).getByText('GBP').click()
    await dialog.getByText('inherited from acme').waitFor()
    t.equal(await dialog.getByRole('button', { name: 'Override' }).count(), 0)
    await page.keyboard.press('Escape')
    await cellOf(page, 'nginx', 0).click()
    await chooseAction(dialog, 'Reset to default')
    await click('Reset')
    await cellOf(page, 'nginx', 0).getByText('from acme').waitFor()
  })

  await t.test('previews a promotion without the write role, and lists the keys that it leaves alone', async (t) => {
    await request('PUT', `${config(staging)}/schemas/host`, { schema: { 'x-promote': false } })
    for (const key of ['host', 'previewed']) await put(staging, key, 1)
    await click('Promote all keys')
    await dialog.getByLabel('From').selectOption(staging)
    await dialog.getByLabel('To').first().selectOption(production)
    await dialog.getByText('these checks were left out: validation hooks').waitFor()
    await dialog.getByText('"x-promote": false: config/host').waitFor()
    t.equal(await dialog.getByRole('button', { name: `Promote to ${production}` }).count(), 0)
    await page.keyboard.press('Escape')
  })

  await t.test('shows a part of many keys, and finds the others by their prefix', async (t) => {
    for (let part = 0; part < 6; part++) {
      const changes = Array.from({ length: 1000 }, (_, at) => ({ tenant: staging, collection: 'config', key: `k${part}-${at}`, data: at }))
      await request('POST', 'changes', { changes })
    }
    await page.getByText('100 of 5,000 keys').waitFor()
    await page.getByRole('searchbox').fill('url')
    await page.getByText('No keys to show.').waitFor()
    await page.getByLabel('enter their prefix').fill('u')
    await page.keyboard.press('Enter')
    await cellOf(page, 'url', 0).waitFor()
    t.strictSame(await tableOf(page), { url: ['…xxxxxxx/staging"', '≠ …xxxxxxx/production"'] })
  })
})

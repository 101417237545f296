import { before, test } from 'tap'
import { bearer } from '../auth/files.ts'
import { containing, matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

const checkout = {
  description: 'Shows the checkout with one page',
  state: 'ENABLED',
  variants: { on: true, off: false },
  defaultVariant: 'off',
  targeting: { if: [{ '==': [{ var: 'state' }, 'ENABLED'] }, 'on', null] },
}

/** `JSON.parse` would change the numbers, and the order of the variants. */
const limit = '{"metadata":{"state":"ENABLED"},"state":"ENABLED","variants":{"2":1.50,"1":12345678901234567890},"defaultVariant":"2","other":1e3}'

const long = `<img src=x onerror=alert(1)>\u202e${'x'.repeat(100)}`

test('feature flags', { skip: without('chromium') }, async (t) => {
  const { url, page, request, read, put, open, click, propose } = await openServices(t)
  const limitUrl = `${url}/${tenantPath(dev)}/collections/env/keys/limit`
  const limitText = async (): Promise<string> => /"data":(.*)\}$/s.exec(await (await fetch(limitUrl, { headers: bearer('ann') })).text())![1]!
  await fetch(limitUrl, { method: 'PUT', headers: { ...bearer('ann'), 'content-type': 'application/json' }, body: `{"data":${limit}}` })
  await put('acme/shop', 'checkout', checkout)
  await put(dev, 'misspelled', { state: 'DISABLED', variants: { [long]: long }, defaultVariant: `${long}y` })
  await put(dev, 'shirt', { state: 'sold', variants: { red: 1 } })
  await request('PUT', `${tenantPath(dev)}/collections/env/keys/temporary`, { data: checkout, ttlSeconds: 3600 })
  const switchOf = (name: string, checked?: boolean) => page.getByRole('switch', { name, ...checked !== undefined && { checked } })
  const rowOf = (name: string) => page.getByRole('row').filter({ has: page.getByRole('link', { name, exact: true }) })
  const waitForFocus = (selector: string) => page.locator(`${selector}:focus`).waitFor()
  const { keyboard } = page

  await t.test('disables a flag and chooses a variant with the keyboard, and keeps the other text', async (t) => {
    await open(dev, 'env')
    await page.getByRole('button', { name: 'Disable limit' }).press('Space')
    await page.getByText(`Disable limit in ${dev}.`).waitFor()
    await page.getByText('Returns 1.50 → the default in the code').waitFor()
    await waitForFocus('button.primary')
    t.equal(await limitText(), limit)
    await keyboard.press('Enter')
    await rowOf('limit').getByText('disabled').waitFor()
    const disabled = limit.replace('"ENABLED","variants"', '"DISABLED","variants"')
    t.equal(await limitText(), disabled)

    await waitForFocus('[aria-label="Enable limit"]')
    await keyboard.press('Shift+Tab')
    await keyboard.press('Enter')
    await waitForFocus('[type=radio]:checked')
    await keyboard.press('ArrowDown')
    await page.getByRole('radio', { name: '1 = 12345678901234567890', checked: true }).waitFor()
    await page.getByText('Default variant 2 → 1').waitFor()
    await page.getByText('The flag stays disabled.').waitFor()
    await checkAccessibility(t, page, 'choice of a variant')
    await keyboard.press('Enter')
    await waitForFocus('[aria-label="limit returns the default in the code"]')
    t.equal(await limitText(), disabled.replace('"defaultVariant":"2"', '"defaultVariant":"1"'))

    await click('Undo')
    await click('Undo the write')
    await page.locator('.opened').waitFor({ state: 'detached' })
    t.equal(await limitText(), disabled)
  })

  await t.test('shows a wrong variant as text, and has no controls for temporary flags and other objects', async (t) => {
    await rowOf('misspelled').getByText('unknown variant').waitFor()
    t.match(await rowOf('temporary').textContent(), 'Returns false unless a rule applies')
    t.match(await rowOf('shirt').textContent(), '"sold"')
    t.equal(await rowOf('temporary').or(rowOf('shirt')).locator('button').count(), 0)
    await click('Enable misspelled')
    await waitForFocus('button.primary')
    await click(/^misspelled returns/)
    await waitForFocus('[type=radio]')
    await click('Save')
    await page.getByText('Choose one of the variants.').waitFor()
    await page.setViewportSize({ width: 360, height: 800 })
    t.equal(await page.locator('html, .panel, .variants').evaluateAll((boxes) => boxes.some((box) => box.scrollWidth > box.clientWidth)), false)
    await page.setViewportSize({ width: 1280, height: 800 })
    await keyboard.press('Escape')
    await waitForFocus('[aria-label^="misspelled returns"]')
  })

  await t.test('overrides an inherited flag, and keeps a concurrent change of another member', async (t) => {
    await open(dev, 'env', 'checkout')
    await page.getByText(checkout.description, { exact: true }).waitFor()
    // The flag is enabled, but returns false.
    await switchOf('checkout', false).click()
    await page.getByRole('radio', { name: 'on = true', checked: true }).waitFor()
    await page.getByText('Returns false → true').waitFor()
    await page.getByText('The rules of the flag can still choose another variant.').waitFor()
    await page.getByText('This overrides the value of acme/shop.').waitFor()
    await checkAccessibility(t, page, 'page of a flag')
    await put('acme/shop', 'checkout', { ...checkout, state: 'DISABLED' })
    await click('Save')
    await page.getByText('so nothing was saved').waitFor()
    await page.getByText('The flag stays disabled.').waitFor()
    t.equal(await switchOf('checkout').count(), 0, 'a disabled flag is neither on nor off')
    await click('Save')
    await page.locator('.key-facts').getByText('overrides').waitFor()
    t.strictSame((await read(dev, 'checkout')).data, { ...checkout, state: 'DISABLED', defaultVariant: 'on' })
    t.equal((await read('acme/shop', 'checkout')).data.defaultVariant, 'off')
  })

  await t.test('does not replace a value that is no longer a flag', async (t) => {
    await click('Enable checkout')
    await put(dev, 'checkout', 5)
    await click('Save')
    await page.locator('.flag').waitFor({ state: 'detached' })
    await click('Save')
    await page.getByText('checkout is no longer a flag.').waitFor()
    t.equal((await read(dev, 'checkout')).data, 5)
  })

  await t.test('proposes without the right to write, and gives a reader no controls', async (t) => {
    await open(production, 'env')
    await click('Enable checkout')
    const { id } = await propose()
    matches(t, JSON.stringify(await request('GET', `proposals/${id}`)), containing(JSON.stringify(checkout)))
    t.equal((await request('GET', `${tenantPath(production)}/collections/env/keys/checkout?inherit=true`)).data.state, 'DISABLED')

    await request('POST', 'tenants/acme/collections', { name: 'env' })
    await put('acme', 'checkout', checkout)
    await open('acme', 'env', 'checkout')
    const panel = page.getByRole('region', { name: 'Feature flag' })
    t.match(await panel.textContent(), 'Returns false unless a rule applies')
    t.equal(await panel.locator('button').count(), 0)
  })

  await t.test('shows the results and whole values first on the page of the service, on a phone', async (t) => {
    await put(production, 'checkout', { ...checkout, defaultVariant: 'on', targeting: {} })
    await put(production, 'URL', `https://${'x'.repeat(100)}`)
    await page.setViewportSize({ width: 390, height: 800 })
    const clippedValues = () => page.locator('html, .panel, .cell code, .excerpt').evaluateAll((boxes) => (
      boxes.filter((box) => box.scrollWidth > box.clientWidth || (box.tagName === 'CODE' && box.scrollHeight > box.clientHeight))
        .map((box) => box.textContent)))
    await page.goto(`${url}/#/services/acme/shop`)
    const row = page.getByRole('row', { name: /^checkout/ })
    await row.locator('[data-label=production]').getByText('Returns true').waitFor()
    t.notMatch(await row.textContent(), /ENABLED|DISABLED/)
    const topOf = async (name: string): Promise<number> => (await page.getByRole('region', { name }).boundingBox())!.y
    t.ok(await topOf('Values') < await topOf('Proposals and rollouts'))
    t.strictSame(await clippedValues(), [])
    await checkAccessibility(t, page, 'service on a phone')
    await page.goto(`${url}/#/data/${encodeURIComponent(production)}/env`)
    await switchOf('checkout', true).waitFor()
    t.strictSame(await clippedValues(), [])
    await page.setViewportSize({ width: 1280, height: 800 })
  })

  await t.test('needs an emergency in a freeze, and starts a rollout in a protected tenant', async (t) => {
    await request('PUT', `${tenantPath(dev)}/protection`, { stages: [{ ring: '50%', seconds: 600 }] })
    await request('PUT', `${tenantPath(dev)}/freeze`, { reason: 'Incident' })
    await open(dev, 'env', 'limit')
    await page.reload()
    await click('Enable limit')
    await page.getByText('During the freeze, this change needs an emergency write.').waitFor()
    t.ok(await page.locator('form button.primary').isDisabled())

    await request('DELETE', `${tenantPath(dev)}/freeze`)
    await page.reload()
    await click('Enable limit')
    await click('Start rollout')
    await page.waitForURL(/#\/rollouts\/\d+$/)
    await waitFor(async () => await limitText() === limit, 'the end of the rollout, which has no instances')
  })
})

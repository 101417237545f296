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

  await t.test('switches a flag and chooses a variant with the keyboard, and keeps the other text', async (t) => {
    await open(dev, 'env')
    await switchOf('limit', true).press('Space')
    await page.getByText(`Disable limit in ${dev}. Programs then use the default in their code.`).waitFor()
    t.equal(await limitText(), limit)
    await keyboard.press('Enter')
    await switchOf('limit', false).waitFor()
    const disabled = limit.replace('"ENABLED","variants"', '"DISABLED","variants"')
    t.equal(await limitText(), disabled)

    await waitForFocus('[role=switch]')
    await keyboard.press('Tab')
    await keyboard.press('Enter')
    await waitForFocus('[type=radio]:checked')
    await keyboard.press('ArrowDown')
    await page.getByRole('radio', { name: '1 = 12345678901234567890', checked: true }).waitFor()
    await page.getByText('The flag stays disabled.').waitFor()
    await checkAccessibility(t, page, 'choice of a variant')
    await keyboard.press('Enter')
    await waitForFocus('[aria-label="limit: Default variant 1"]')
    t.equal(await limitText(), disabled.replace('"defaultVariant":"2"', '"defaultVariant":"1"'))

    await click('Undo')
    await click('Undo the write')
    await page.getByRole('button', { name: 'limit: Default variant 2' }).waitFor()
    t.equal(await limitText(), disabled)
  })

  await t.test('shows a wrong variant as text, and has no controls for temporary flags and other objects', async (t) => {
    await rowOf('misspelled').getByText('unknown variant').waitFor()
    t.match(await rowOf('temporary').textContent(), 'Enabled Default variant off')
    t.match(await rowOf('shirt').textContent(), '"sold"')
    t.equal(await rowOf('temporary').or(rowOf('shirt')).locator('button').count(), 0)
    await switchOf('misspelled').click()
    await waitForFocus('button.primary')
    await click(/^misspelled: Default variant/)
    await waitForFocus('[type=radio]')
    await click('Save')
    await page.getByText('Choose one of the variants.').waitFor()
    await page.setViewportSize({ width: 360, height: 800 })
    t.equal(await page.locator('html, .panel, .variants').evaluateAll((boxes) => boxes.some((box) => box.scrollWidth > box.clientWidth)), false)
    await page.setViewportSize({ width: 1280, height: 800 })
    await keyboard.press('Escape')
    await waitForFocus('[aria-label^="misspelled: Default variant"]')
  })

  await t.test('overrides an inherited flag, and keeps a concurrent change of another member', async (t) => {
    await open(dev, 'env', 'checkout')
    await page.getByText(checkout.description, { exact: true }).waitFor()
    await click('checkout: Default variant off')
    await page.getByRole('radio', { name: 'on = true' }).check()
    await page.getByText('Programs then get the variant "on", unless a rule').waitFor()
    await page.getByText('This overrides the value of acme/shop.').waitFor()
    await checkAccessibility(t, page, 'page of a flag')
    await put('acme/shop', 'checkout', { ...checkout, state: 'DISABLED' })
    await click('Save')
    await page.getByText('so nothing was saved').waitFor()
    await switchOf('checkout', false).waitFor()
    await click('Save')
    await page.getByRole('button', { name: 'checkout: Default variant on' }).waitFor()
    t.strictSame((await read(dev, 'checkout')).data, { ...checkout, state: 'DISABLED', defaultVariant: 'on' })
    t.equal((await read('acme/shop', 'checkout')).data.defaultVariant, 'off')
  })

  await t.test('does not replace a value that is no longer a flag', async (t) => {
    await switchOf('checkout').click()
    await put(dev, 'checkout', 5)
    await click('Save')
    await switchOf('checkout').waitFor({ state: 'detached' })
    await click('Save')
    await page.getByText('checkout is no longer a flag.').waitFor()
    t.equal((await read(dev, 'checkout')).data, 5)
  })

  await t.test('proposes without the right to write, and gives a reader no controls', async (t) => {
    await open(production, 'env')
    await switchOf('checkout', false).click()
    const { id } = await propose()
    matches(t, JSON.stringify(await request('GET', `proposals/${id}`)), containing(JSON.stringify(checkout)))
    t.equal((await request('GET', `${tenantPath(production)}/collections/env/keys/checkout?inherit=true`)).data.state, 'DISABLED')

    await request('POST', 'tenants/acme/collections', { name: 'env' })
    await put('acme', 'checkout', checkout)
    await open('acme', 'env', 'checkout')
    const panel = page.getByRole('region', { name: 'Feature flag' })
    t.match(await panel.textContent(), 'Enabled Default variant off')
    t.equal(await panel.locator('button').count(), 0)
  })

  await t.test('needs an emergency in a freeze, and starts a rollout in a protected tenant', async (t) => {
    await request('PUT', `${tenantPath(dev)}/protection`, { stages: [{ ring: '50%', seconds: 600 }] })
    await request('PUT', `${tenantPath(dev)}/freeze`, { reason: 'Incident' })
    await open(dev, 'env', 'limit')
    await page.reload()
    await switchOf('limit').click()
    await page.getByText('During the freeze, this change needs an emergency write.').waitFor()
    t.ok(await page.locator('form button.primary').isDisabled())

    await request('DELETE', `${tenantPath(dev)}/freeze`)
    await page.reload()
    await switchOf('limit').click()
    await click('Start rollout')
    await page.waitForURL(/#\/rollouts\/\d+$/)
    await waitFor(async () => await limitText() === limit, 'the end of the rollout, which has no instances')
  })
})

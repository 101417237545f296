import { once } from 'node:events'
import { createServer, request as forward } from 'node:http'
import type { AddressInfo } from 'node:net'
import { before, test } from 'tap'
import { unseal } from '../../model/sealed/cipher.ts'
import { bearer } from '../auth/files.ts'
import { newRecipient } from '../sealed/keys.ts'
import { without } from '../support/requirements.ts'
import { chooseAction } from './actions.ts'
import { addConsole, changedLines, openPage, violationsOf } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

const secret = 'marked-7f3a'

test('sealing', { skip: without('chromium') }, async (t) => {
  const { url, page, field, request, read, open, click, chooseFile, propose } = await openServices(t)
  const { publicKey, privateKey } = newRecipient('billing')
  const opened = async ({ key, data }: { key: string, data: unknown }): Promise<unknown> => (
    JSON.parse(await unseal(JSON.stringify(data), { collection: 'env', key }, [privateKey])))
  const sent: string[] = []
  page.on('request', (each) => sent.push(`${each.url()} ${JSON.stringify(each.headers())} ${each.postData()}`))
  const box = page.getByRole('checkbox', { name: 'Seal this value' })
  /** Timers fire in order, so the pause before a check of the text is over afterwards. */
  const type = async (text: string): Promise<void> => {
    await field.fill(text)
    await page.evaluate('new Promise((resolve) => setTimeout(resolve, 500))')
  }

  await t.test('warns about a secret, and stores nothing if it cannot be sealed', async (t) => {
    await open(dev, 'env', 'API_TOKEN')
    await click('Create')
    await type(`"${secret}"`)
    await page.getByText('This looks like a secret.').waitFor()
    await box.check()
    await click('Preview')
    await click('Save')
    await page.getByText(`cannot be sealed. ${dev} has no recipients`).waitFor()
    await t.rejects(read(dev, 'API_TOKEN'), /KEY_NOT_FOUND/)
    await click('Cancel')
  })

  await t.test('lists the recipients of a tenant', async (t) => {
    const { keyId } = await request('PUT', 'tenants/acme/recipients/billing', { publicKey })
    await open(dev)
    await page.getByText(keyId).waitFor()
    t.strictSame(await page.getByRole('region', { name: 'Recipients' }).getByRole('cell').allTextContents(), ['billing', 'acme', keyId])
  })

  await t.test('seals a harmless-looking value after its preview, and keeps the key sealed', async (t) => {
    await open(dev, 'env', 'SALT')
    await click('Create')
    await type(`"${secret}"`)
    await click('Preview')
    await box.check()
    t.strictSame(await changedLines(page), ['+sealed for billing'])
    t.strictSame(await violationsOf(page), [])
    await click('Save')
    await page.locator('.key-facts').getByText('bob').waitFor()
    t.equal(await opened(await read(dev, 'SALT')), secret)
    await click('Edit')
    t.ok(await page.getByRole('button', { name: 'Preview' }).isDisabled(), 'an empty text cannot replace the secret')
    await type(`${secret}-2`)
    await click('Preview')
    t.equal(await opened((await propose()).changes[0]), `${secret}-2`)
  })

  await t.test('seals a proposal if a schema requires it', async (t) => {
    await request('PUT', `${tenantPath('acme/shop')}/collections/env/schemas/*_PIN`, { schema: { 'x-sealed': true } })
    await open(production, 'env', 'CARD_PIN')
    await click('Create')
    await page.getByText('required by a schema').waitFor()
    await type(secret)
    await click('Preview')
    t.equal(await opened((await propose()).changes[0]), secret)
  })

  await t.test('marks the violations of a plain value after the attempt to save it', async (t) => {
    await request('PUT', `${tenantPath(dev)}/collections/env/schemas/WORKERS`, { schema: { maximum: 10 } })
    await open(dev, 'env', 'WORKERS')
    await click('Edit')
    await field.fill('11')
    await click('Preview')
    await click('Save')
    t.match(await page.locator('.marks .invalid').textContent(), 'must be at most 10')
    await click('Cancel')
  })

  await t.test('warns and seals in the list, which shows recipients, time and author', async (t) => {
    await open(dev, 'env')
    await click(/^Edit DB_URL/)
    await field.fill(`postgres://shop:${secret}@db/shop`)
    await page.getByText('This looks like a secret.').waitFor()
    await box.check()
    await click('Save')
    await page.getByRole('row', { name: /^DB_URL sealed for billing .* ago by bob$/ }).waitFor()
    t.equal(await opened(await read(dev, 'DB_URL')), `postgres://shop:${secret}@db/shop`)
  })

  await t.test('seals the chosen, suspect, required and already sealed keys of an import', async (t) => {
    const keys = ['PEPPER', 'DB_PASSWORD', 'CARD_PIN', 'SALT']
    await chooseAction(page, 'Import')
    await chooseFile(`HOST=db\n${keys.map((key) => `${key}=${secret}-${key}`).join('\n')}`)
    await page.getByText('These keys look like secrets: DB_PASSWORD.').waitFor()
    await page.getByLabel('Keys to seal').fill('PEPER')
    await page.getByText('No key of the file matches "PEPER".').waitFor()
    await page.getByLabel('Keys to seal').fill('PEP*')
    await click('Seal these keys')
    await page.getByText('The node has not checked 1 value').waitFor()
    await click('Import', page.getByRole('form', { name: 'Import' }))
    await page.getByText('Imported 5 keys.').waitFor()
    for (const key of keys) t.equal(await opened(await read(dev, key)), `${secret}-${key}`)
    t.equal((await read(dev, 'HOST')).data, 'db')
  })

  await t.test('shows no ciphertext in comparisons, search results and changes', async (t) => {
    const rows = { [`compare?tenant=${dev}&tenant=${production}&collection=env`]: '.cell', 'search?text=SALT': '[aria-label=Results]', changes: '.changes' }
    for (const [path, selector] of Object.entries(rows)) {
      await page.goto(`${url}/#/${path}`)
      await page.locator(selector).getByText('sealed for billing').first().waitFor()
      t.notMatch(await page.content(), '$sealed', path)
    }
  })

  await t.test('has put the plain text into no request and no storage of the browser', async (t) => {
    t.ok(sent.some((text) => text.includes('$sealed')))
    t.strictSame(sent.filter((text) => text.includes(secret)), [])
    const stored = await page.evaluate(() => JSON.stringify([sessionStorage, localStorage, history.state]))
    t.notOk(stored.includes(secret))
  })

  await t.test('explains that a page without HTTPS cannot seal', async (t) => {
    // Browsers trust loopback addresses, so a proxy serves the node under another name.
    const proxy = createServer((incoming, response) => {
      const { pathname, search } = new URL(incoming.url!)
      const headers = { ...incoming.headers, host: new URL(url).host, origin: url }
      const outgoing = forward(url + pathname + search, { method: incoming.method, headers }, (answer) => {
        // Without HTTPS, Chromium logs an error about this header.
        delete answer.headers['cross-origin-opener-policy']
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
      })
      incoming.pipe(outgoing.on('error', () => response.destroy()))
    }).listen(0, '127.0.0.1').unref()
    await once(proxy, 'listening')
    t.teardown(() => { proxy.close() })
    const insecure = await openPage(t, 'http://console.test', `data/${encodeURIComponent(dev)}/env/SALT`, {
      proxy: { server: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }, extraHTTPHeaders: bearer('bob'),
    })
    await click('Edit', insecure)
    t.match(await insecure.getByRole('alert').textContent(), 'Open the console with HTTPS')
  })
})

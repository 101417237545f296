import { before, test } from 'tap'
import { accessFiles, checkout, postTo, production, put, sibling, stageIncident } from '../api/incident.ts'
import { bearer } from '../auth/files.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './data.ts'
import { addConsole, changedLines, checkAccessibility, openPage } from './page.ts'

before(addConsole)

test('a team that can read only its service', { skip: without('chromium') }, async (t) => {
  const { authTokens, authPolicy } = accessFiles(t)
  const { url } = await startNodeProcess(t, { CHANGEWELL_AUTH_TOKENS: authTokens, CHANGEWELL_AUTH_POLICY: authPolicy })
  const statusOf = async (path: string): Promise<number> => (await fetch(`${url}/${path}`, { headers: bearer('ann') })).status
  await waitFor(async () => await statusOf('protections') === 200, 'cluster version 4')
  const ids = await stageIncident(t, url)
  const post = postTo(url)
  await post(`/tenants/${encodeURIComponent(checkout)}/consumers`, {
    name: 'web', inherit: true, intervalSeconds: 3600, revision: ids.since, rejected: { revision: ids.crash, reason: 'too short' },
  })
  const page = await openPage(t, url, '', { extraHTTPHeaders: bearer('team') })

  await t.test('sees the rollouts of defaults and its failing instance on the first page', async (t) => {
    const rollouts = page.getByRole('region', { name: 'Rollouts that reach your tenants' })
    await rollouts.getByText('aborted').waitFor()
    t.strictSame(await rollouts.locator('code').allTextContents(), ['env › POOL'])
    await page.getByRole('region', { name: 'Failing instances' }).getByText('too short').waitFor()
    const row = page.getByRole('row').filter({ hasText: 'Retry more' })
    await row.waitFor()
    const text = await row.textContent()
    t.match(text, /^checkout acme\/\*\/checkoutproduction1 on earlier values.*Rolling out Retry more$/)
    await checkAccessibility(t, page, 'services')
  })

  await t.test('sees inherited changes on the page of its service, and opens a change', async (t) => {
    await page.getByRole('link', { name: 'acme/*/checkout' }).click()
    const recent = page.getByRole('region', { name: 'Recent changes' })
    await recent.getByText('EMERGENCY: <b>database</b> overloaded').waitFor()
    await recent.getByText('STAGES SKIPPED by ann').waitFor()
    await post('/imports', { changes: [put('acme', 'LATER', 1)], message: 'While the page is open' })
    await recent.getByRole('link', { name: 'While the page is open' }).waitFor()
    await recent.getByRole('link', { name: 'Answer faster' }).click()
    await page.getByRole('heading', { name: `Changes that reached ${checkout}` }).waitFor()
    t.strictSame((await changedLines(page)).map((line) => line.replace(/\D/g, '')), ['250', '25'])
    t.match(await page.locator('.facts').innerText(), /Author\s+ann\s+Message\s+Answer faster/)
    await checkAccessibility(t, page, 'inherited change')
  })

  await t.test('sees the values, instances, rollouts and changes of its service on one page', async (t) => {
    await page.getByRole('link', { name: 'Services', exact: true }).click()
    await page.getByRole('link', { name: 'acme/*/checkout' }).click()
    const region = (name: string) => page.getByRole('region', { name, exact: true })
    await region('Values').getByRole('row', { name: /TIMEOUT.*25 .*from acme/ }).waitFor()
    await page.getByText('1 of 3 in production').waitFor()
    await region('Instances').getByText('too short').waitFor()
    await region('Proposals and rollouts').getByText('Smaller pool').waitFor()
    await region('Recent changes').getByRole('listitem').filter({ hasText: 'Answer faster' }).getByRole('link', { name: /TIMEOUT.*250 → 25/ }).waitFor()
    await checkAccessibility(t, page, 'service')
  })

  await t.test('finds no error and nothing unshared behind any link', async (t) => {
    let pending = 0
    const isPage = (address: string): boolean => !/[?&]since=\d+$/.test(address)
    page.on('request', (request) => { if (isPage(request.url())) pending++ })
    for (const event of ['requestfinished', 'requestfailed'] as const) {
      page.on(event as 'requestfinished', (request) => { if (isPage(request.url())) pending-- })
    }
    const links = new Set(['#/'])
    const faults: string[] = []
    for (const link of links) {
      await page.goto(`${url}/${link}`)
      let quiet = 0
      await waitFor(async () => {
        await page.evaluate(() => new Promise(requestAnimationFrame))
        quiet = pending > 0 ? 0 : quiet + 1
        return quiet >= 8
      }, `the page ${link}`)
      await page.locator('main details').evaluateAll((all) => all.forEach((each) => each.setAttribute('open', '')))
      await page.evaluate(() => new Promise(requestAnimationFrame))
      const text = await page.locator('main').innerText()
      const errors = [...await page.getByRole('alert').allTextContents(), ...text.match(/.*(hidden|may not read).*/g) ?? []]
      faults.push(...errors.map((error) => `${link}: ${error}`), ...text.trim() === '' ? [`${link} is empty`] : [])
      for (const found of await page.locator('a[href^="#/"]').evaluateAll((all) => all.map((a) => a.getAttribute('href')!))) links.add(found)
    }
    t.strictSame(faults, [])
    const expected = ['#/services/acme%2F*%2Fcheckout', `#/changes/${ids.crash}`, `#/rollouts/${ids.finished}`, `#/proposals/${ids.proposal}`]
    t.strictSame(expected.filter((link) => !links.has(link)), [], `${links.size} pages`)
  })

  await t.test('sees the value that applies again after the deletion of an override', async (t) => {
    const changes = [put('acme', 'WORKERS', 100), { type: 'delete', tenant: checkout, collection: 'env', key: 'WORKERS' }]
    await post('/imports', { changes, message: 'One default' })
    await page.goto(`${url}/#/services/${encodeURIComponent(checkout)}`)
    await page.getByRole('link', { name: 'One default' }).click()
    await page.getByText('The key then inherits the value of acme.').waitFor()
    t.strictSame((await changedLines(page)).map((line) => line.replace(/\D/g, '')), ['4', '100'])
  })

  await t.test('lists the changes of a parent before the history limit of a child', async (t) => {
    const { revision: until } = await post('/imports', { changes: [put(sibling, 'B', 1)] })
    await post('/imports', { changes: [put(sibling, 'B', 2)] })
    await send(url, 'PUT', 'cluster/settings', { tenants: [{ tenant: sibling, historyChanges: 1 }] }, bearer('ann'))
    await waitFor(async () => await statusOf(`changes/${until}`) === 410, 'the gap')
    const ann = await openPage(t, url, `changes?tenant=${production}`, { extraHTTPHeaders: bearer('ann') })
    await ann.getByText(`Tenants with a history limit lack changes up to revision ${until}.`).waitFor()
    await ann.getByRole('listitem').filter({ hasText: 'EMERGENCY' }).getByRole('link', { name: 'CACHE' }).click()
    await t.resolves(ann.getByRole('status').getByText('EMERGENCY: <b>database</b> overloaded').waitFor())
  })
})

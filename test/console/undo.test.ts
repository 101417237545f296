import { before, test } from 'tap'
import { matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { addConsole } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

test('undoes the own part of a write in a frozen tenant, and shows the inherited value', { skip: without('chromium') }, async (t) => {
  const { url, page, request, read, click } = await openServices(t)
  const changes = [production, dev].map((tenant) => ({ tenant, collection: 'env', key: 'REGION', data: 'us' }))
  const { revision } = await request('POST', 'imports', { changes })
  await request('PUT', `${tenantPath(dev)}/protection`, { stages: [{ ring: '5%', seconds: 600 }] })
  await request('PUT', `${tenantPath(dev)}/freeze`, { reason: 'Incident' })
  await page.goto(`${url}/#/changes/${revision}`)
  await click('Undo this write')
  await click(`Undo only the part in ${dev}`)
  const form = page.getByRole('form', { name: 'Undo this part' })
  await form.getByText('then inherits the value of acme/shop').waitFor()
  await form.getByText('"eu"').waitFor()
  await click('Undo this part')
  await page.getByRole('heading', { name: `Revision ${revision + 1}` }).waitFor()
  matches(t, await read(production, 'REGION'), { data: 'us' })
  matches(t, await request('GET', `${tenantPath(dev)}/collections/env/keys/REGION?inherit=true`), { data: 'eu' })
})

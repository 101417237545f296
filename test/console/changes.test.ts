import type { Page } from 'playwright-core'
import { before, test } from 'tap'
import { files } from '../auth/files.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { pass, refuse, startHook } from '../webhooks/hook.ts'
import { chooseAction } from './actions.ts'
import { checkout, fill, send, valuesOf } from './data.ts'
import { addConsole, changedLines, openPage } from './page.ts'

const skip = without('chromium')

before(addConsole)

const place = { tenant: 'acme', collection: 'settings' }

/** Waits for the text below the list, and returns the revisions in the list. */
async function revisionsOf (page: Page, extent: string): Promise<number[]> {
  await page.getByText(extent).waitFor()
  return (await page.locator('.change-revision').allTextContents()).map(Number)
}

test('searches the whole history by author and time, and says how far it has looked', { skip }, async (t) => {
  const rights = { read: ['*'], write: ['*'], admin: true }
  const { config } = files(t, { users: ['ann'], policy: { anonymous: rights, identities: { ann: rights } } })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_HTPASSWD: config.authHtpasswd, CHANGEWELL_AUTH_POLICY: config.authPolicy, CHANGEWELL_PAGE_SCAN_MAX: '500',
  })
  const ann = { authorization: `Basic ${btoa('ann:ann')}` }
  const nextSecond = async (): Promise<number> => {
    const time = (Math.floor(Date.now() / 1000) + 1) * 1000
    await waitFor(() => Date.now() >= time, 'the next second')
    return time
  }
  await fill(url)
  await send(url, 'PUT', checkout, { data: 4 }, ann)
  const from = await nextSecond()
  await send(url, 'PUT', checkout, { data: 5 }, ann)
  await send(url, 'PUT', checkout, { data: 6 })
  const until = await nextSecond() - 1000
  const changes = Array.from({ length: 1000 }, (_, data) => ({ ...place, key: 'busy', data }))
  for (let count = 0; count < 3; count++) await send(url, 'POST', 'changes', { changes })
  await send(url, 'PUT', checkout, { data: 3007 }, ann)

  const page = await openPage(t, url, 'changes', { timezoneId: 'Asia/Tokyo' })
  t.strictSame(await revisionsOf(page, '2,000 changes in 3 writes after revision 1,007.'), [3007, 3006, 2006])
  const rows = page.getByRole('list', { name: 'Changes' }).getByRole('listitem')
  await rows.first().getByText('6 → 3007').waitFor()
  await rows.last().getByRole('button', { name: 'and at least 996 more changes' }).waitFor()
  await rows.nth(1).getByRole('button', { name: 'and 997 more changes' }).click()
  await rows.nth(1).getByText('999 → 0').waitFor()
  t.equal(await rows.nth(1).locator('.change-line').count(), 53)
  await page.getByRole('button', { name: 'Search older changes' }).click()
  t.strictSame(await revisionsOf(page, '3,007 changes in 10 writes. The search is complete.'), [3007, 3006, 2006, 1006, 6, 5, 4, 3, 2, 1])
  await page.getByLabel('Author').fill('ann')
  await page.getByRole('button', { name: 'Filter' }).click()
  t.strictSame(await revisionsOf(page, '3 changes. The search is complete.'), [3007, 5, 4])
  await send(url, 'PUT', checkout, { data: 3008 })
  await send(url, 'PUT', checkout, { data: 3009 }, ann)
  t.strictSame(await revisionsOf(page, '4 changes. The search is complete.'), [3009, 3007, 5, 4], 'the feed uses the filter')

  // A time field omits zero seconds.
  const inTokyo = (time: number): string => new Date(time + 9 * 3_600_000).toISOString().slice(0, 19).replace(/:00$/, '')
  await page.getByLabel('Author').fill('')
  await page.getByLabel('From').fill(inTokyo(from))
  await page.getByLabel('Until').fill(inTokyo(until))
  await page.getByRole('button', { name: 'Filter' }).click()
  t.strictSame(await revisionsOf(page, '2 changes. The search is complete.'), [6, 5])
  t.equal(await page.getByLabel('From').inputValue(), inTokyo(from))

  await send(url, 'PUT', 'cluster/settings', { historyChanges: 9 })
  await waitFor(async () => (await fetch(`${url}/changes/3000`)).status === 410, 'the history to be trimmed')
  await page.goto(`${url}/#/changes?author=ann&from=${new Date(from).toISOString()}`)
  t.strictSame(await revisionsOf(page, 'after revision 3,000. Older changes were removed from the history.'), [3009, 3007])
  await page.goto(`${url}/#/changes?from=yesterday`)
  await page.getByText('The times are invalid.').waitFor()
})

test('undoes one write from its page, and shows the warnings of an undo and a revert', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  await send(url, 'POST', 'changes', { ...place, key: 'checkout', data: 'text' })
  await send(url, 'PUT', 'tenants/acme/collections/settings/schemas/checkout', { schema: { type: 'string' } })
  const { id: lease } = await (await fetch(`${url}/leases`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"ttlSeconds":600}' })).json() as { id: string }
  await send(url, 'POST', 'changes', { ...place, key: 'lock', data: 1, lease })
  const page = await openPage(t, url, 'changes/4')
  await chooseAction(page, 'Revert the collection to before this write')
  await page.getByText('The key lock of acme/settings stays as it is, because it has a lease.').waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('button', { name: 'Undo this write' }).click()
  await page.getByText('A restored value violates a schema: acme/settings checkout').waitFor()
  await page.getByRole('button', { name: 'Undo the write' }).click()
  await page.getByRole('heading', { name: 'Revision 7' }).waitFor()
  t.strictSame(await valuesOf(url), { checkout: { retries: 3 }, lock: 1 })
})

test('reverts a whole write from a change inside it, and announces the deletions', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const then = [['checkout', 4], ['a', 5], ['checkout', 6], ['b', 7]].map(([key, data]) => ({ ...place, key, data }))
  await send(url, 'POST', 'transactions', { then })
  const page = await openPage(t, url, 'data/acme/settings/checkout')
  await page.locator('.history summary').nth(1).click()
  await page.getByLabel('Differences').waitFor()
  t.equal(await page.getByRole('button', { name: 'Revert' }).count(), 0, 'no revert leads to a version inside a write')

  await page.goto(`${url}/#/changes/6`)
  await page.getByText('atomic, ends at revision 7').waitFor()
  await chooseAction(page, 'Revert the collection to before this write')
  await page.getByText('This deletes 2 keys.').waitFor()
  t.strictSame(await valuesOf(url), { a: 5, b: 7, checkout: 6 })
  await page.getByRole('button', { name: 'Revert to revision 3' }).click()
  await page.getByRole('table', { name: 'Keys' }).waitFor()
  t.strictSame(await valuesOf(url), { checkout: { retries: 3 } })

  await send(url, 'PUT', 'tenants/acme', { name: 'globex' })
  await page.goto(`${url}/#/changes/6`)
  t.strictSame(await changedLines(page), ['-4', '+6'], 'a rename does not hide the previous value')
})

test('takes a message after a validation hook has rejected a preview', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  await send(url, 'PUT', checkout, { data: 4 })
  await send(url, 'POST', 'tenants', { name: 'staging' })
  await send(url, 'POST', 'tenants/staging/collections', { name: 'settings' })
  await send(url, 'PUT', 'tenants/staging/collections/settings/keys/checkout', { data: 7 })
  const hook = await startHook(t, (response, call) => (
    call.body.then[0]!.message === 'OPS-1' ? pass(response) : refuse('Name a ticket')(response, call)))
  await send(url, 'PUT', 'cluster/settings', { webhooks: [{ name: 'tickets', url: hook.url }] })
  const page = await openPage(t, url, 'changes/4')
  const click = (name: string): Promise<void> => page.getByRole('button', { name }).click()
  const enterTicket = async (): Promise<void> => {
    await page.getByText('Name a ticket').waitFor()
    await page.getByLabel('Message').fill('OPS-1')
    await page.keyboard.press('Enter')
  }

  await chooseAction(page, 'Revert the collection to before this write')
  await enterTicket()
  await click('Revert to revision 3')
  await page.getByRole('table', { name: 'Keys' }).waitFor()
  t.strictSame(await valuesOf(url), { checkout: { retries: 3 } }, 'revert')

  await page.goto(`${url}/#/changes/8`)
  await click('Undo this write')
  await enterTicket()
  await click('Undo the write')
  await page.getByRole('heading', { name: 'Revision 9' }).waitFor()
  t.strictSame(await valuesOf(url), { checkout: 4 }, 'undo')

  await page.goto(`${url}/#/compare?tenant=staging&tenant=acme&collection=settings`)
  await click('Promote all keys')
  await page.getByRole('dialog').getByLabel('To').first().selectOption('acme')
  await enterTicket()
  await click('Promote to acme')
  await page.getByText('Promoted 1 key').waitFor()
  t.strictSame(await valuesOf(url), { checkout: 7 }, 'promotion')

  await page.goto(`${url}/#/data/acme/settings`)
  await chooseAction(page, 'Import')
  await page.getByLabel('File with').setInputFiles({ name: 'a.json', mimeType: 'application/json', buffer: Buffer.from('{"checkout":11}') })
  await enterTicket()
  await page.getByText('Imported 1 key.').waitFor()
  t.strictSame(await valuesOf(url), { checkout: 11 }, 'import')
})

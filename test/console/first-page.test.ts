import assert from 'node:assert/strict'
import { gzipSync } from 'node:zlib'
import { before, test } from 'tap'
import { hashOf, keyOf, present } from '../../formats/mark/item.ts'
import { emptyState, encodeState, type MarkEntry, type Waiting } from '../../formats/mark/state.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility, openPage } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

const hostile = '<img src=x onerror=alert(1)>'
const hashed = (value: unknown): string => hashOf(Buffer.from(JSON.stringify(value)))

/** The entries of a mark for a tenant with the collection `env`. */
function entriesOf (tenant: string, values: object): [string, MarkEntry][] {
  return [
    [keyOf({ tenant }), [hashOf(present)]],
    [keyOf({ tenant, collection: 'env' }), [hashOf(present)]],
    ...Object.entries(values).map(([key, data]): [string, MarkEntry] => (
      [keyOf({ tenant, collection: 'env', key }), [hashed(data)]])),
  ]
}

test('the first page', { skip: without('chromium') }, async (t) => {
  const { url, page, request, put } = await openServices(t)
  const shop = page.locator('tbody').filter({ hasText: 'acme/shop' })
  const [instancesColumn, effectsColumn, gitColumn] = [1, 2, 3]

  /** Reloads the page, and waits until a column has these texts for production, staging and dev. */
  async function shows (column: number, ...texts: string[]): Promise<void> {
    await page.reload()
    let found: unknown
    await waitFor(async () => {
      found = await shop.locator('tr').evaluateAll((rows, at) => (
        rows.map((row) => row.querySelectorAll('td')[at]?.textContent.trim())), column)
      return JSON.stringify(found) === JSON.stringify(texts)
    }, texts.join(' | '), 30).catch(() => {})
    assert.deepEqual(found, texts)
  }

  async function report (tenant: string, instance: string, fields = {}): Promise<void> {
    const { revision } = await request('GET', 'cluster')
    await request('POST', `${tenantPath(tenant)}/consumers`, { name: 'web', instance, revision, intervalSeconds: 3600, ...fields })
  }

  await t.test('has a quiet row for each environment, also at the old address', async (t) => {
    await page.goto(`${url}/#/services`)
    await shows(instancesColumn, 'No instances', 'No instances', 'No instances')
    t.equal(await page.locator('tbody tr').count(), 90)
    t.equal(await page.locator('.flagged, .attention section').count(), 0)
    t.equal(await page.locator('nav [aria-current]').textContent(), 'Services')
  })

  await t.test('says that a tenant equals Git only if this is known', async (t) => {
    const entries = new Map([
      ...entriesOf('acme/shop', { REGION: 'eu' }),
      ...entriesOf(dev, { WORKERS: 2, DEBUG: true, DB_URL: 'postgres://db/shop', LIMITS: { rate: 5 } }),
      ...entriesOf(production, { WORKERS: 8, DEBUG: false }),
    ])
    const putMark = (ifVersion: number, content: string) => request('PUT', 'tenants/acme/marks/git', { ifVersion, parts: [content] })
    await putMark(0, encodeState({ ...emptyState(), entries }))
    await shows(gitColumn, 'Equals Git', 'Not in Git', 'Equals Git')

    const others = Array.from({ length: 29 }, (_, at) => ['dev', 'staging', 'production'].map((name) => `acme/service-${at + 10}/${name}`))
    for (const tenant of others.flat()) entries.set(keyOf({ tenant }), [hashOf(present)])
    await putMark(1, encodeState({ ...emptyState(), entries }))
    await request('POST', 'imports', {
      changes: [{ type: 'collection-create', tenant: dev, collection: 'flags' }, { tenant: dev, collection: 'flags', key: 'a', data: 1 }],
    })
    await put(production, 'ADDED', 1)
    await shows(gitColumn, '1 key not in Git', 'Not in Git', 'Equals Git, except the collection flags')

    await put(production, 'WORKERS', 9)
    await put('acme/shop', 'REGION', 'us')
    await shows(gitColumn, '1 change outside Git, 1 key not in Git', 'Not in Git', 'Defaults differ')
    await page.getByText('acme/shop differs from Git: 1 change outside Git.').waitFor()
    t.equal(await page.getByRole('status').getByRole('link', { name: 'acme/shop' }).getAttribute('href'), '#/data/acme%2Fshop')
    await put('acme/shop', 'REGION', 'eu')

    entries.set(keyOf({ tenant: production, collection: 'env', key: 'WORKERS' }), [hashed(12), hashed(9)])
    entries.set(keyOf({ tenant: dev, collection: 'env', key: 'WORKERS' }), [hashed(3), hashed(2)])
    await putMark(2, encodeState({ ...emptyState(), entries }))
    await request('POST', 'tenants', { name: `${dev}/canary`, ring: true })
    const changes = [{ tenant: dev, collection: 'env', key: 'WORKERS', data: 3 }]
    const { id } = await request('POST', 'imports', { changes, stages: [{ ring: 'canary', seconds: 600 }] })
    await shows(gitColumn, '1 change left out, 1 key not in Git', 'Not in Git', 'Depends on a rollout')
    await request('POST', `rollouts/${id}/abort`, {})

    await putMark(3, gzipSync(' '.repeat(5_000_000)).toString('base64'))
    await page.reload()
    await page.getByText('The comparison with Git is incomplete.').waitFor()
    t.equal(await page.getByText('Equals Git').count(), 0)
    await request('DELETE', 'tenants/acme/marks/git')
  })

  await t.test('tells a team with a wildcard role what differs, and sorts its services', async (t) => {
    const tenants = ['dev', 'production'].flatMap((name) => ['web-10', 'web-4', 'web-20'].map((service) => `corp/${name}/${service}`))
    await request('POST', 'imports', {
      changes: [
        ...['corp', 'corp/dev', 'corp/production', ...tenants].map((tenant) => ({ type: 'tenant-create', tenant })),
        ...tenants.flatMap((tenant) => [{ type: 'collection-create', tenant, collection: 'env' }, { tenant, collection: 'env', key: 'K', data: 1 }]),
      ],
    })
    const entries = new Map(tenants.flatMap((tenant) => entriesOf(tenant, { K: 1 })))
    await request('PUT', 'tenants/corp/marks/git', { ifVersion: 0, parts: [encodeState({ ...emptyState(), entries })] })
    await put('corp/dev/web-4', 'ADDED', 1)
    await request('PUT', `${tenantPath('corp/production/web-4')}/collections/env/keys/K`, { data: 2, ttlSeconds: 3600, keepPrevious: true })
    await report('corp/dev/web-20', 'a')
    const { secret } = await request('POST', 'tokens', { name: 'web', read: ['corp/*/web-4', 'corp/*/web-10', 'corp/*/web-20'] })
    const teamPage = await openPage(t, url, '', { extraHTTPHeaders: { authorization: `Bearer ${secret}` } })
    await teamPage.getByText('1 temporary value').waitFor()
    await teamPage.getByText('1 running').waitFor()
    t.strictSame(await teamPage.locator('td.git').allTextContents(), ['1 temporary value', '1 key not in Git', ...Array(4).fill('Equals Git')])
    t.strictSame(await teamPage.locator('tbody small').allTextContents(), ['corp/*/web-4', 'corp/*/web-20', 'corp/*/web-10'])
    await teamPage.getByRole('link', { name: '1 key not in Git' }).click()
    const notice = teamPage.getByRole('note', { name: 'Left out' })
    await notice.waitFor()
    t.strictSame(await notice.locator('p:not(.muted), li').allInnerTexts(), [
      'The values differ from Git', 'Keys that are not in Git', 'corp/dev/web-4/env/ADDED', 'Temporary values', 'corp/production/web-4/env/K',
    ])
  })

  await t.test('puts a service with failing instances first, and keeps names as text', async (t) => {
    await report(dev, 'a')
    await report('acme/shop/staging', 'a', { readiness: { state: 'ready' } })
    await report(production, 'a', { readiness: { state: 'ready' } })
    await report(production, 'b', { readiness: { state: 'starting' } })
    await report(`${production}/canary`, hostile, { name: hostile, readiness: { state: 'unready', reason: hostile } })
    await shows(instancesColumn, '1 unready1 starting 1 ready', '1 ready', '1 running')
    t.match(await page.locator('tbody tr').first().textContent(), /^shop acme\/shopproduction/)
    t.equal(await page.locator('.flagged').count(), 1)
    const failing = await page.getByRole('region', { name: 'Failing instances' }).getByRole('link').textContent()
    t.equal(failing, `unready${hostile} in ${production}/canary${hostile}${hostile}`)
  })

  await t.test('calls no instance ready if the list is incomplete', async (t) => {
    const changeList = (change: (list: any) => object) => page.route('**/consumers?*', async (route) => (
      route.fulfill({ json: change(await request('GET', 'consumers')) })))
    await changeList((list) => ({ ...list, unreachable: ['node-2'] }))
    await shows(instancesColumn, '1 unready1 starting others unknown', 'Unknown', 'Unknown')
    await changeList((list) => ({ ...list, consumers: list.consumers.slice(0, 3) }))
    await t.resolves(shows(instancesColumn, '1 unready1 starting', 'No problem reported', 'No problem reported'))
    await page.unrouteAll({ behavior: 'wait' })
  })

  await t.test('raises the alarm for a failed canary only if its program is gone', async (t) => {
    const { revision } = await request('GET', 'cluster')
    const crash = { failed: true, trial: '99.1', rejected: { revision, reason: 'crash', trial: '99.1' } }
    await report(dev, 'canary', crash)
    await report('acme/shop/staging', 'canary', { ...crash, name: 'mail' })
    await shows(instancesColumn, '1 unready1 starting 1 ready', '1 failed 1 ready', '1 running, 1 failed in a rollout')
    t.strictSame(await page.locator('.flagged .environment').allTextContents(), ['production', 'staging'])
    t.equal(await page.getByText('Rolling out').count(), 0)
  })

  await t.test('shows rollouts and freezes in their rows, and fits a phone', async (t) => {
    const changes = [{ tenant: dev, collection: 'env', key: 'WORKERS', data: 4 }]
    const { id } = await request('POST', 'imports', { changes, message: hostile, stages: [{ ring: 'canary', seconds: 600 }] })
    await request('POST', `rollouts/${id}/pause`, {})
    await request('PUT', `${tenantPath('acme/shop/staging')}/freeze`, { reason: hostile })
    await request('PUT', `${tenantPath(`${production}/canary`)}/freeze`, { reason: 'Incident' })
    await shows(effectsColumn, 'Partly frozen Incident', `Frozen ${hostile}`, `Paused ${hostile}`)
    await page.getByRole('list', { name: 'Waiting for you' }).getByText(hostile).waitFor()
    t.equal(await page.locator('main img').count(), 0)
    await checkAccessibility(t, page, 'first page')
    await page.setViewportSize({ width: 360, height: 800 })
    const clipped = await page.locator('html, .panel').evaluateAll((boxes) => boxes.filter((box) => box.scrollWidth > box.clientWidth).length)
    t.equal(clipped, 0)
    await request('POST', `rollouts/${id}/abort`, {})
    await request('DELETE', `${tenantPath(`${production}/canary`)}/freeze`)
  })

  await t.test('leads to what is left out of a service, until the cluster agrees', async (t) => {
    await put(production, 'WORKERS', 8)
    const idOf = (tenant: string, key: string): string => keyOf({ tenant, collection: 'env', key })
    const entries = new Map<string, MarkEntry>([
      [idOf(production, 'WORKERS'), [hashed(12), hashed(8), '9fceb02d0ae5', 1]],
      [idOf(production, '<b>NEW'), [hashed(1), '', '9fceb02d0ae5', 1]],
      [idOf('acme/service-10/dev', 'OTHER'), [hashed(1), '', '9fceb02d0ae5', 1]],
    ])
    const waiting = new Map<string, Waiting>([[idOf(dev, 'WORKERS'), [hashed(3), '1b2c3d4e5f60', 'frozen']]])
    await request('PUT', 'tenants/acme/marks/git', { ifVersion: 0, parts: [encodeState({ ...emptyState(), entries, waiting })] })
    await page.reload()
    await shop.getByRole('link', { name: '2 changes left out' }).click()
    const notice = page.getByRole('note', { name: 'Left out' })
    await notice.waitFor()
    t.strictSame(await notice.locator('p, li').allInnerTexts(), [
      'Changes from Git are not in effect',
      '1 change up to commit 1b2c3d4e5f: waiting for the end of a freeze',
      `${dev}/env/WORKERS`,
      'The next job after the freeze catches up.',
      '2 changes up to commit 9fceb02d0a: taken back by an abort, an undo or a later write',
      `${production}/env/WORKERS`,
      `${production}/env/<b>NEW`,
      'Correct or revert the change in Git, or run the job with --overwrite.',
    ])
    await checkAccessibility(t, page, 'left out')

    await Promise.all([put(dev, 'WORKERS', 3), put(production, 'WORKERS', 12), put(production, '<b>NEW', 1)])
    await notice.waitFor({ state: 'detached' })
    await request('PUT', 'tenants/acme/marks/git', { ifVersion: 1, parts: ['AAAA'] })
    await page.reload()
    await t.resolves(page.getByText('The comparison with Git is incomplete.').waitFor())
  })
})

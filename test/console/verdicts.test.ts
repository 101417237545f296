import type { Locator } from 'playwright-core'
import { before, test } from 'tap'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, production, tenantPath } from './services.ts'

before(addConsole)

const classesOf = (part: Locator): Promise<string[]> => part.evaluate(({ classList }) => [...classList])

test('the verdict on a write', { skip: without('chromium') }, async (t) => {
  const { url, page, field, request, read, put, open, click, propose } = await openServices(t)
  const report = (tenant: string, revision: number, fields = {}) => request('POST', `${tenantPath(tenant)}/consumers`, {
    name: 'web', inherit: true, intervalSeconds: 3600, revision, ...fields,
  })
  const newest = async (): Promise<number> => (await request('GET', 'cluster')).revision

  await t.test('does not show a value that the consumer has skipped as a success', async (t) => {
    await report(dev, await newest())
    await open(dev, 'env', 'WORKERS')
    await click('Edit')
    await field.fill('3')
    await click('Preview')
    await click('Save')
    const notice = page.locator('.spread')
    await notice.getByText('web does not have it yet').waitFor()
    await report(dev, (await put(dev, 'WORKERS', 4)).revision)
    await notice.getByText(/0 of 1 instance .*; web has a later value/).waitFor()
    await notice.getByText('A later write has replaced the value.').waitFor()
    t.strictSame(await classesOf(notice), ['spread', 'late'])
    t.strictSame(await notice.locator('.state').allTextContents(), ['replaced'])
    t.equal(await notice.getByRole('progressbar').evaluate((bar: HTMLProgressElement) => bar.value), 0)
  })

  const decision = page.getByRole('region', { name: 'Decision' })
  const lastWrite = page.getByRole('region', { name: 'Stages' }).getByRole('listitem').last()

  async function waitForDecision (headline: string, reason: string | RegExp): Promise<void> {
    await decision.getByRole('status').filter({ has: page.getByText(headline, { exact: true }) }).getByText(reason).waitFor()
  }

  /** Returns the label and the tone of the state and of the last write, and the tone of the decision. */
  async function labels (): Promise<string[]> {
    const pill = page.locator('.byline .pill')
    const toneOf = async (part: Locator) => (await classesOf(part)).find((name) => name.startsWith('tone-'))!
    const labels = await pill.or(lastWrite.locator('.pill')).allTextContents()
    return [...labels, ...new Set(await Promise.all([pill, lastWrite, decision].map(toneOf)))]
  }

  /** Opens a rollout whose last write the consumer of the parent has not confirmed yet. */
  async function watch (workers: number): Promise<{ previous: number, revision: number }> {
    const ring = `${production}/canary`
    for (const tenant of [production, ring]) await report(tenant, await newest())
    const changes = [{ tenant: production, collection: 'env', key: 'WORKERS', data: workers }]
    const { id } = await request('POST', 'imports', { changes, stages: [{ ring: 'canary', seconds: 0 }] })
    await page.goto(`${url}/#/rollouts/${id}`)
    await page.getByRole('heading', { name: `#${id}` }).waitFor()
    const rollout = () => request('GET', `rollouts/${id}`)
    await waitFor(async () => {
      const { isWatched } = await rollout()
      await report(ring, await newest())
      return isWatched === true
    }, 'the last write')
    await decision.getByText('Watching the last write').waitFor()
    return await rollout()
  }

  await t.test('follows the watch of a last write to a good result', async (t) => {
    const { previous, revision } = await watch(9)
    t.strictSame(await labels(), ['watching', 'watching', 'tone-active'])
    await checkAccessibility(t, page, 'watched rollout')
    await report(production, revision)
    await waitForDecision('Applied', '2 of 2 instances run with it')
    await page.locator('.decision.tone-good').waitFor()
    t.strictSame(await labels(), ['applied', 'written', 'tone-good'])

    await report(production, previous, { rejected: { revision, reason: 'out of memory' } })
    await decision.getByText('Applied, but harmful').waitFor()
    t.strictSame(await labels(), ['harmful', 'harmful', 'tone-bad'], 'a failure after the watch')
  })

  await t.test('does not show a proposal without stages as a success while it fails', async (t) => {
    await report(production, await newest())
    await open(production, 'env', 'DEBUG')
    await click('Edit')
    await field.fill('true')
    await click('Preview')
    const { id } = await propose()
    const { previous, revision } = await request('POST', `proposals/${id}/approve`, {})
    await decision.getByText('Applied, but not confirmed').waitFor()
    await report(production, previous, { rejected: { revision, reason: 'no debug log' } })
    await decision.getByText('Applied, but harmful').waitFor()
    t.strictSame(await classesOf(decision), ['decision', 'tone-bad'])

    await page.goto(`${url}/#/rollouts`)
    const ended = page.getByRole('list', { name: 'Recently ended' })
    await ended.waitFor()
    t.strictSame(await ended.getByRole('link').evaluateAll((all) => all.map((a) => a.getAttribute('href'))), [`#/proposals/${id}`, `#/rollouts/${id - 1}`])
    t.equal(await ended.locator('.tone-good').count(), 0)

    await open(production)
    await page.getByRole('link', { name: 'Service page' }).click()
    await page.getByRole('region', { name: 'Instances' }).getByText('no debug log').waitFor()
    await page.getByRole('region', { name: 'Recent changes' }).getByText('false → true').waitFor()
    await page.getByRole('region', { name: 'Comparison' }).waitFor()
    t.strictSame(await page.locator('.column a').allTextContents(), ['acme/shop', 'dev', 'staging', 'production'])
  })

  await t.test('shows that the cluster has undone a last write', async (t) => {
    const { previous, revision } = await watch(10)
    await report(production, previous, { rejected: { revision, reason: 'too many workers' } })
    await waitForDecision('Undone', /^web in .*too many workers$/)
    t.strictSame(await labels(), ['undone', 'undone', 'tone-bad'])
    t.equal((await read(production, 'WORKERS')).data, 9)
  })

  await t.test('does not show a replaced last write as a success', async (t) => {
    await watch(11)
    await report(production, (await put(production, 'WORKERS', 12)).revision)
    await waitForDecision('Applied, but not confirmed', 'a later write has replaced its values')
    t.strictSame(await labels(), ['unconfirmed', 'unconfirmed', 'tone-warning'])
  })

  await t.test('does not show a harmful last write that stays as a success', async (t) => {
    const { previous, revision } = await watch(13)
    await put(production, 'WORKERS', 14)
    await report(production, previous, { rejected: { revision, reason: 'far too many workers' } })
    await waitForDecision('Applied, but harmful', /^the undo has failed.*far too many workers/)
    t.strictSame(await labels(), ['harmful', 'harmful', 'tone-bad'])
    await checkAccessibility(t, page, 'harmful rollout')
    await page.getByRole('link', { name: 'Services', exact: true }).click()
    const listed = page.getByRole('list', { name: 'Harmful in the last day' })
    await listed.waitFor()
    t.strictSame(await listed.locator('.pill').allTextContents(), ['harmful', 'undone'])
  })
})

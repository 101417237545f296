import { generateKeyPairSync } from 'node:crypto'
import type { Page } from 'playwright-core'
import { before, test } from 'tap'
import { seal } from '../../model/sealed/cipher.ts'
import type { PublicKey } from '../../model/sealed/recipient.ts'
import { allow, IdentityProvider } from '../support/identity-provider.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './data.ts'
import { addConsole, changedLines, checkAccessibility, openPage } from './page.ts'

before(addConsole)

const put = (key: string, data: unknown, tenant = 'shop') => ({ tenant, collection: 'env', key, data })
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const verdict = (page: Page, text: string | RegExp) => region(page, 'Decision').getByText(text).waitFor()
const verdictWithCause = (page: Page, headline: string, cause: string | RegExp) => (
  region(page, 'Decision').getByRole('status').filter({ hasText: headline }).getByText(cause).waitFor())
const offered = (page: Page) => region(page, 'Decision').getByRole('button').allTextContents()
const fitsScreen = (page: Page) => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth)

async function decide (page: Page, action: string, reason?: string): Promise<void> {
  await button(page, action).click()
  if (reason !== undefined) await page.getByLabel('Reason').fill(reason)
  await page.getByRole('dialog').getByRole('button', { name: action }).click()
}

test('two people with single sign-on', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t)
  const { secret: admin } = await (await send(url, 'POST', 'auth/enable', {})).json() as { secret: string }
  const call = async (method: string, path: string, body?: object, secret = admin): Promise<any> => (
    (await send(url, method, path, body, { authorization: `Bearer ${secret}` })).json())
  const write = (...changes: object[]) => call('POST', 'imports', { changes })
  const valueOf = async (key: string, tenant = 'shop'): Promise<unknown> => (
    await call('GET', `tenants/${encodeURIComponent(tenant)}/collections/env/keys/${key}?inherit=true`)).data
  const report = async (tenant: string, fields = {}): Promise<void> => {
    const { revision } = await call('GET', 'cluster')
    await call('POST', `tenants/${encodeURIComponent(tenant)}/consumers`, { name: 'web', inherit: true, intervalSeconds: 3600, revision, ...fields })
  }

  await write(
    ...['shop', 'blog'].flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' }]),
    { type: 'tenant-create', tenant: 'shop/canary', ring: true }, put('workers', 4), put('pool', 10))
  const provider = await IdentityProvider.start(t, [`${url}/`])
  await call('PUT', 'issuers/corp', provider.settings)
  await call('PUT', 'rules/group:corp:payments', { read: ['*'], propose: ['shop'], approve: ['shop'] })
  const newAuthor = async (name: string): Promise<string> => (await call('POST', 'tokens', { name, read: ['*'], propose: ['*'] })).secret
  const pipeline = await newAuthor('pipeline')

  async function signIn (account: string, width: number): Promise<Page> {
    const page = await openPage(t, url, 'proposals', { viewport: { width, height: 800 } }, provider.url)
    await button(page, 'Continue with corp').click()
    await allow(page, account)
    await page.getByText('No active proposals or rollouts.').waitFor()
    return page
  }
  const ann = await signIn('ann', 1440)
  const bob = await signIn('bob', 360)

  /** Makes a proposal with a token, and opens it for Bob. */
  async function review (changes: object[], fields = {}, author = pipeline): Promise<number> {
    const { id } = await call('POST', 'imports', { changes, propose: true, ...fields }, author)
    await bob.goto(`${url}/#/proposals/${id}`)
    await bob.getByRole('heading', { name: `#${id}` }).waitFor()
    return id
  }

  await t.test('one proposes in the editor, and the other approves on a phone', async (t) => {
    await report('shop')
    await ann.goto(`${url}/#/data/shop/env/workers`)
    await button(ann, 'Edit').click()
    await ann.getByRole('textbox', { name: 'Value' }).fill('8.00000000000000000001')
    await ann.getByLabel('Message').fill('More <b>workers</b>')
    await button(ann, 'Preview').click()
    await button(ann, 'Propose').click()
    await verdict(ann, 'You cannot approve your own proposal.')
    t.strictSame(await offered(ann), ['Withdraw'])

    await bob.getByRole('link', { name: 'Services', exact: true }).click()
    await bob.getByRole('list', { name: 'Waiting for you' }).getByText('More <b>workers</b>').click()
    t.strictSame(await changedLines(region(bob, 'Changes')), ['-4', '+8.00000000000000000001'])
    await region(bob, 'Reached tenants').getByText('shop/canary inherits').waitFor()
    await region(bob, 'Reached instances').getByText('web').waitFor()
    t.strictSame(await region(bob, 'Checks').locator('.pill').allTextContents(), ['none', 'none', 'passed'])
    await checkAccessibility(t, bob, 'review')
    t.ok(await fitsScreen(bob))
    t.equal(await valueOf('workers'), 4)

    const [approval] = await Promise.all([bob.waitForRequest('**/approve'), decide(bob, 'Approve')])
    t.strictSame(approval.postDataJSON(), { plan: (await call('GET', 'proposals/1')).plan })
    await bob.getByText(/0 of 1 instance .*; web does not have it yet/).waitFor()
    await report('shop')
    await bob.getByText('1 of 1 instance runs with it.').waitFor()
    await verdict(ann, 'Approved by corp:bob@example.com.')
    t.equal(await valueOf('workers'), 8)
  })

  await t.test('names the approver in the history, and undoes without a second person', async (t) => {
    const origin = 'proposal 1, approved by corp:bob@example.com'
    await ann.goto(`${url}/#/data/shop/env/workers`)
    await ann.locator('.history').getByText(origin).waitFor()
    await ann.goto(`${url}/#/changes`)
    await ann.locator('.changes').getByText(origin).click()
    await ann.locator('.facts').getByRole('link', { name: origin }).click()
    await button(ann, 'Undo').click()
    await button(ann, 'Undo the write').click()
    await verdict(ann, 'Undone by corp:ann@example.com')
    t.equal(await valueOf('workers'), 4)
  })

  await t.test('refuses a proposal that becomes outdated, and proposes it again', async (t) => {
    await review([put('pool', 20)])
    await button(bob, 'Approve').click()
    const { revision } = await write(put('pool', 15))
    await bob.getByLabel('Reason').press('Enter')
    await bob.getByRole('dialog').getByRole('alert').getByText('"pool"').waitFor()
    await button(bob, 'Cancel').click()
    await verdictWithCause(bob, 'Outdated', 'the key "pool" in shop/env has changed')
    t.equal(await bob.getByRole('link', { name: 'Show the other change' }).getAttribute('href'), `#/changes/${revision}`)
    await decide(bob, 'Propose again')
    await verdict(bob, 'your own proposal')
    t.strictSame(await changedLines(bob), ['-15', '+20'])
    await decide(bob, 'Withdraw')
    await verdict(bob, 'Withdrawn by corp:bob@example.com')
    t.equal(await valueOf('pool'), 15)
  })

  await t.test('says why an approval is impossible, and rejects with a reason', async (t) => {
    await review([put('theme', 'light', 'blog')])
    await verdict(bob, 'you lack the role approve on blog')
    t.strictSame(await offered(bob), [])

    await review([put('port', 'http')], {}, await newAuthor('intern'))
    await write({ type: 'collection-update', tenant: 'shop', collection: 'env', pattern: 'port', schema: { type: 'integer' } })
    await button(bob, 'Check again').click()
    await verdictWithCause(bob, 'A check has failed', 'integer')
    t.ok(await button(bob, 'Approve').isDisabled())
    await call('DELETE', 'tokens/intern')
    await button(bob, 'Check again').click()
    await verdictWithCause(bob, 'Blocked', 'the token of its author, token:intern, was revoked')

    await decide(bob, 'Reject', ' ')
    await bob.getByText('Enter a reason').waitFor()
    await bob.getByLabel('Reason').fill('Use a number')
    await bob.keyboard.press('Enter')
    await region(bob, 'Timeline').getByText('Use a number').waitFor()
    await bob.goto(`${url}/#/proposals?tenant=shop`)
    await bob.getByText('No active proposals or rollouts for shop.').waitFor()
    await bob.getByRole('link', { name: 'All', exact: true }).click()
    await bob.getByRole('list', { name: 'Proposals and rollouts' }).getByText('Use a number').waitFor()
    t.strictSame(await bob.locator('.pill').allTextContents(), ['rejected', 'withdrawn', 'withdrawn', 'undone'])
    t.ok(await fitsScreen(bob))
  })

  await t.test('shows sealed values as sealed, and warns about plain text', async (t) => {
    const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' }) as PublicKey
    const putSealed = async (key: string) => put(key, JSON.parse(await seal('1', { collection: 'env', key }, [{ name: 'web', publicKey }])))
    await write(await putSealed('old'))
    await review([await putSealed('new'), put('old', 'plain')])
    t.strictSame(await bob.locator('.diff .hunk > div').allTextContents(), ['+sealed for web', '-sealed for web', '+"<hidden>"'])
    t.strictSame(await bob.locator('.difference .badge').allTextContents(), ['added', 'sealed', 'changed', 'no longer sealed'])
  })

  await t.test('shows the warnings and the effective values that the command line shows', async (t) => {
    await write(put('level', 1))
    await review([{ ...put('level', '2'), ttlSeconds: 1800 }])
    await bob.getByText('shop/env/level loses its permanent value.').waitFor()
    await bob.getByText('These values get another type: shop/env/level (number → text).').waitFor()
    t.strictSame(await region(bob, 'Effective values').locator('h3, li').allTextContents(), ['env in shop, shop/canary', 'level: 1 → "2" (from shop)'])
    t.ok(await fitsScreen(bob))
  })

  await t.test('finds each change of a large proposal', async (t) => {
    const puts = Array.from({ length: 9999 }, (_, at) => put(`key-${at}`, at))
    const id = await review([...puts, { type: 'delete', tenant: 'shop', collection: 'env', key: 'pool' }], { message: 'x'.repeat(100) })
    await bob.getByText('This deletes 1 key.').waitFor()
    t.equal(await bob.locator('.difference').count(), 50)
    t.ok(await fitsScreen(bob))
    await button(bob, 'Next').click()
    t.strictSame(await changedLines(bob.locator('.difference').first()), ['+50'])
    await bob.getByLabel('Filter by name').fill('key-9998')
    t.strictSame(await changedLines(bob), ['+9998'])
    await bob.getByLabel('Filter by name').fill('')
    await bob.getByRole('button', { name: 'deleted' }).click()
    t.strictSame(await changedLines(bob), ['-15'])
    await call('POST', `proposals/${id}/reject`, {})
  })

  async function startRollout (workers: number): Promise<number> {
    await report('shop/canary')
    const id = await review([put('workers', workers)], { stages: [{ ring: 'canary', seconds: 3600 }] })
    await decide(bob, 'Approve')
    await waitFor(async () => await valueOf('workers', 'shop/canary') === workers, 'the first stage')
    await report('shop/canary')
    return id
  }

  await t.test('follows, pauses, resumes and aborts a rollout', async (t) => {
    const id = await startRollout(5)
    await ann.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Proposals' }).click()
    await ann.getByText('Stage 1 of 1: canary.').click()
    await region(ann, 'Stages').getByText('left of 1 h').waitFor()
    await checkAccessibility(t, ann, 'rollout')
    await button(ann, '1 instance').click()
    await ann.getByRole('dialog').getByRole('row', { name: 'web' }).waitFor()
    await button(ann, 'Close').click()
    await decide(ann, 'Pause', 'Lunch')
    await verdictWithCause(bob, 'Paused by corp:ann@example.com', 'Lunch')
    t.ok(await fitsScreen(bob))
    await decide(bob, 'Resume')
    await verdict(bob, 'Rolling out')
    await decide(bob, 'Abort', 'Too slow')
    await region(bob, 'Stages').getByText('not reached').waitFor()
    matches(t, await call('GET', `rollouts/${id}`), { state: 'aborted', reason: 'Too slow' })
    t.equal(await valueOf('workers', 'shop/canary'), 4)
    await ann.getByRole('link', { name: 'Services', exact: true }).click()
    await ann.getByRole('list', { name: 'Taken back in the last day' }).getByText('Too slow').waitFor()
  })

  await t.test('finishes a rollout early', async (t) => {
    await startRollout(6)
    await decide(bob, 'Finish')
    await region(bob, 'Stages').getByText('watching').waitFor()
    t.equal(await valueOf('workers'), 6)
  })
})

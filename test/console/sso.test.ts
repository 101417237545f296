import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, request as sendRequest } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { chromium, type Page } from 'playwright-core'
import { test, type Test } from 'tap'
import { run, start, type RunningCommand } from '../app/command.ts'
import { bearer, files } from '../auth/files.ts'
import { allow, IdentityProvider } from '../support/identity-provider.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, violationsOf } from './page.ts'

const keyPath = 'tenants/acme/collections/settings/keys/checkout'

/** Starts a proxy that serves the nodes below `/config/`, and sends each request to the next node. */
async function startProxy (t: Test, nodes: string[]): Promise<string> {
  let count = 0
  const server = createServer((request, response) => {
    const { method, url = '', headers } = request
    if (!url.startsWith('/config/')) return response.writeHead(404).end()
    const sent = sendRequest(nodes[count++ % nodes.length] + url.slice('/config'.length), { method, headers }, (received) => {
      received.pipe(response.writeHead(received.statusCode!, received.headers))
    })
    response.on('close', () => sent.destroy())
    request.pipe(sent.on('error', () => response.destroy()))
  }).listen(0, '127.0.0.1')
  t.teardown(() => { server.close().closeAllConnections() })
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/config`
}

test('single sign-on with two nodes behind a proxy', { skip: without('chromium') }, async (t) => {
  await addConsole()
  const settings = { CHANGEWELL_AUTH_TOKENS: files(t, { tokens: ['root'] }).config.authTokens! }
  const first = await startNodeProcess(t, settings)
  const call = async (method: string, path: string, body?: object, node = first.url): Promise<any> => {
    const headers = { ...bearer('root'), ...body && { 'content-type': 'application/json' } }
    return (await fetch(`${node}/${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) })).json()
  }
  const peerAddress = async (): Promise<string> => (await call('GET', 'cluster')).members?.[0]?.peerAddress ?? ''
  await waitFor(async () => await peerAddress() !== '', 'the address of the first node')
  const second = await startNodeProcess(t, { ...settings, CHANGEWELL_JOIN: await peerAddress() })
  const url = await startProxy(t, [first.url, second.url])
  const provider = await IdentityProvider.start(t, [`${url}/`])
  await call('PUT', 'issuers/corp', provider.settings)
  await call('PUT', 'rules/group:corp:payments', { read: ['acme'], write: ['acme'] })
  await call('POST', 'tenants', { name: 'acme' })
  await call('POST', 'tenants/acme/collections', { name: 'settings' })
  await call('PUT', keyPath, { data: 'first' })
  await waitFor(async () => (await call('GET', keyPath, undefined, second.url)).data === 'first', 'the second node')
  const newest = async (): Promise<object> => (await call('GET', `changes?since=${(await call('GET', keyPath)).revision - 1}`)).changes[0]

  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] })
  t.teardown(() => browser.close())

  /** Opens a browser without cookies. When the test ends, checks that no page violated its security policy. */
  async function open (t: Test, address: string): Promise<Page> {
    const context = await browser.newContext()
    context.setDefaultTimeout(30_000)
    const faults: string[] = []
    context.on('weberror', (error) => faults.push(error.error().message))
    context.on('console', (message) => {
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) faults.push(message.text())
    })
    t.teardown(async () => {
      await context.close()
      assert.deepEqual(faults, [])
    })
    const page = await context.newPage()
    await page.goto(address)
    return page
  }

  /** Waits until the current token of the page has expired. */
  async function expire (page: Page): Promise<void> {
    const authorization = (await page.evaluate(() => sessionStorage.getItem('authorization')))!
    await waitFor(async () => (await fetch(`${url}/whoami`, { headers: { authorization } })).status === 401, 'the expiry')
  }

  await t.test('the console signs in, renews its token, and keeps an edit when the session ends', async (t) => {
    provider.tokenSeconds = 4
    const page = await open(t, `${url}/#/data/acme/settings/checkout`)
    const click = (name: string) => page.getByRole('button', { name }).click()
    await page.getByRole('button', { name: 'Continue with corp' }).waitFor()
    t.strictSame(await violationsOf(page), [])
    await click('Continue with corp')
    await click('Deny')
    await page.getByText('it returned the error "access_denied"').waitFor()
    await click('Continue with corp')
    await allow(page, 'ann')
    await page.getByText('corp:ann@example.com', { exact: true }).waitFor()
    t.equal(page.url(), `${url}/#/data/acme/settings/checkout`)

    const editor = page.getByRole('textbox', { name: 'Value' })
    await click('Edit')
    await editor.fill('renewed')
    await click('Preview')
    await expire(page)
    await click('Save')
    await page.getByRole('button', { name: 'Edit' }).waitFor()
    matches(t, await newest(), { author: 'corp:ann@example.com', data: 'renewed' })
    t.ok(provider.grants.includes('refresh_token'))

    await click('Edit')
    await editor.fill('kept')
    await click('Preview')
    provider.isDown = true
    await expire(page)
    await click('Save')
    await page.getByText('This node cannot reach issuer "corp"').first().waitFor()
    provider.endSessions()
    await provider.rotateKey()
    Object.assign(provider, { isDown: false, tokenSeconds: 3600 })
    await click('Save')
    const [tab] = await Promise.all([page.context().waitForEvent('page'), click('Sign in again in a new tab')])
    await allow(tab, 'ann')
    await page.getByText('Your sign-in has expired').waitFor({ state: 'detached' })
    t.equal(await editor.inputValue(), 'kept')
    await click('Save')
    await page.getByRole('button', { name: 'Edit' }).waitFor()
    matches(t, await newest(), { author: 'corp:ann@example.com', data: 'kept' })

    const { refreshToken } = JSON.parse((await page.evaluate(() => sessionStorage.getItem('sso-session')))!)
    await Promise.all([page.waitForResponse(/\/revoke$/), click('Sign out')])
    await page.getByRole('button', { name: 'Continue with corp' }).waitFor()
    t.equal(await page.evaluate(() => sessionStorage.length), 0)
    matches(t, await call('POST', 'auth/sso/corp/token', { refreshToken }), { code: 'SIGN_IN_FAILED', reason: /invalid_grant/ })
    t.equal(await page.getByText('stays valid').count(), 0)

    await page.route(/\/revoke$/, (route) => route.fulfill({ json: { revoked: false } }))
    await page.evaluate((authorization) => {
      sessionStorage.setItem('authorization', authorization)
      sessionStorage.setItem('sso-session', JSON.stringify({ issuer: 'corp', refreshToken: 'kept' }))
    }, bearer('root').authorization)
    await page.reload()
    await click('Sign out')
    await page.getByText('Nothing was revoked, because the issuer corp does not support this.').waitFor()
  })

  await t.test('the command line signs in with the device flow, renews its token, and logs out', async (t) => {
    const home = { XDG_CONFIG_HOME: tempDir(t) }
    const path = join(home.XDG_CONFIG_HOME, 'changewell/default.json')
    const profile = (): Record<string, string> => JSON.parse(readFileSync(path, 'utf8'))
    const pageOf = async ({ output }: RunningCommand): Promise<Page> => {
      await waitFor(() => /http\S+\n/.test(output.stderr), 'the address of the page')
      return open(t, /http\S+/.exec(output.stderr)![0])
    }
    provider.tokenSeconds = 3
    const [login, denied] = [start(t, ['login', url, '--sso'], home), start(t, ['login', url, '--issuer', 'corp', '--profile', 'denied'], home)]
    const page = await pageOf(login)
    await page.getByRole('button', { name: 'Confirm' }).click()
    await allow(page, 'bob')
    await (await pageOf(denied)).getByRole('button', { name: 'Deny' }).click()
    matches(t, await login.ended, { code: 0, stdout: `logged in to ${url} as corp:bob@example.com\n`, stderr: /confirm the code \w{4}-\w{4}/ })
    matches(t, await denied.ended, { code: 1, stderr: /access_denied/ })

    const watch = start(t, ['watch', 'acme', '--json'], home)
    await waitFor(() => watch.output.stderr.includes('Watching'), 'the stream')
    const { token } = profile()
    await waitFor(() => profile().token !== token, 'the renewal after the end of the stream')
    const puts = await Promise.all(['a', 'b', 'c'].map((key) => run(t, ['put', 'acme/settings', key, '1'], home)))
    t.strictSame(puts.map(({ stderr }) => stderr), ['', '', ''], 'concurrent commands use each refresh token once')
    await watch.waitForOutput(/("author":"corp:bob@example.com".*\n.*){3}/)
    t.match(watch.output.stderr, /^Watching [^\n]*\n$/)

    provider.isDown = true
    await waitFor(() => watch.output.stderr.includes('cannot reach issuer "corp"'), 'the outage')
    await call('PUT', keyPath, { data: 'during the outage' })
    provider.isDown = false
    await watch.waitForOutput(/during the outage/)

    const last = profile()
    matches(t, await run(t, ['logout'], home), { code: 0, stderr: '' })
    matches(t, await watch.ended, {
      code: 1, stderr: /you have logged out\. To log in again, run: changewell login \S+ --sso\n$/,
    })
    t.strictSame(readdirSync(join(path, '..')), [])
    writeFileSync(path, JSON.stringify({ ...last, expiresAt: new Date(0) }), { mode: 0o600 })
    matches(t, await run(t, ['whoami'], home), { code: 1, stderr: /did not renew your login: .*invalid_grant.* run: changewell login/ })
    t.notOk(existsSync(`${path}.lock`))
  })

  await t.test('a sign-in fails with an explanation if the token cannot fit in a request', async (t) => {
    provider.groups = Array.from({ length: 600 }, (_, at) => `department-of-something-${at}`)
    const page = await open(t, `${url}/`)
    await page.getByRole('button', { name: 'Continue with corp' }).click()
    await allow(page, 'cid')
    t.match(await page.getByRole('alert').textContent(), /its token has \d+ bytes, .* only the groups that rules use/)
  })
})

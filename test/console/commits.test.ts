import { before, test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { withToken } from '../auth/jwt/node.ts'
import { startIssuer } from '../support/issuer.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { addConsole, checkAccessibility, openPage } from './page.ts'

before(addConsole)

test('shows the commit wherever it shows the author', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t, { CHANGEWELL_AUTH_TOKENS: files(t, { tokens: ['root'] }).config.authTokens! })
  const admin = bearer('root')
  const call = (method: string, path: string, body?: object, caller = admin) => fetch(`${url}/${path}`, {
    method, headers: { ...caller, 'content-type': 'application/json' }, body: JSON.stringify(body),
  })
  await waitFor(async () => (await call('GET', 'protections')).ok, 'cluster version 4')
  const issuer = await startIssuer(t)
  await call('PUT', 'issuers/ci', issuer.settings)
  await call('PUT', 'rules/user:ci:config', { read: ['*'], write: ['*'], propose: ['*'] })
  const id = '9fceb02d0ae598e95dc970b74767f19372d61af8'
  const commit = { id, url: `https://git.example.com/acme/config/commit/${id}?"><b>` }
  const job = withToken(await issuer.sign({ sub: 'config', sha: id, ref: 'refs/heads/main', actor: 'ann' }))
  const env = { tenant: 'acme', collection: 'env' }
  const send = (key: string, data: number, fields: object, caller = admin) => (
    call('POST', 'imports', { changes: [{ ...env, key, data }], ...fields }, caller))
  await call('POST', 'imports', { changes: [{ type: 'tenant-create', tenant: 'acme' }, { type: 'collection-create', ...env }] })
  await send('RETRIES', 3, { commit: { id } })
  await send('WORKERS', 4, {})
  await send('WORKERS', 8, { commit, message: 'More workers' }, job)
  await send('WORKERS', 9, { commit, message: 'Even more workers', propose: true }, job)

  const page = await openPage(t, url, '', { extraHTTPHeaders: admin })
  const text = 'commit 9fceb02d0a confirmed by CI on branch main'
  for (const path of ['changes/5', 'changes/5?tenant=acme', 'data/acme/env', 'data/acme/env/WORKERS', 'proposals/1']) {
    await page.goto('about:blank')
    await page.goto(`${url}/#/${path}`)
    const link = page.getByRole('link', { name: path === 'data/acme/env' ? 'commit 9fceb02d0a' : text, exact: true }).first()
    t.strictSame([await link.getAttribute('href'), await link.getAttribute('rel')], [commit.url, 'noopener noreferrer'], path)
    if (path === 'data/acme/env') await page.getByTitle('commit 9fceb02d0a not verified by CI').waitFor()
    if (path === 'proposals/1') await checkAccessibility(t, page, path)
  }
  // A row is itself a link.
  for (const [path, row] of [['changes', 'a.change'], ['proposals', 'a.proposal-row']] as const) {
    await page.goto(`${url}/#/${path}`)
    await page.locator(row).getByTitle(text).waitFor()
    t.equal(await page.locator(`${row} a`).count(), 0, path)
  }

  await t.test('says once that CI has not verified a commit, and gives it no check sign', async (t) => {
    for (const data of [4, 5]) await send('RETRIES', data, { commit: { id } })
    await page.goto(`${url}/#/data/acme/env/RETRIES`)
    await page.locator('.history .commit').nth(2).waitFor()
    await page.locator('.key-facts .commit').waitFor()
    t.equal(await page.getByText('not verified by CI').count(), 1)
    await page.goto(`${url}/#/changes`)
    await page.locator('.writes .commit').nth(3).waitFor()
    const signs = await page.locator('.writes .commit').evaluateAll((all) => (
      all.map((each) => getComputedStyle(each, '::before').content.includes('✓'))))
    t.strictSame(signs, [false, false, true, false])
  })

  await t.test('shows messages, links, reasons and the names of instances as text', async (t) => {
    const markup = (what: string): string => `<img src=x onerror=alert(1)><a href="javascript:alert(1)">${what}</a>\u202e`
    const { revision } = await (await call('GET', 'cluster')).json() as { revision: number }
    const emergency = { 'changewell-emergency': Buffer.from(markup('emergency')).toString('latin1') }
    const responses = [
      await call('PUT', 'tenants/acme/freeze', { reason: markup('freeze') }),
      await send('WORKERS', 2, { commit, message: markup('message') }, { ...admin, ...emergency }),
      await call('POST', 'tenants/acme/consumers', {
        name: markup('program'),
        instance: markup('instance'),
        revision,
        intervalSeconds: 3600,
        rejected: { revision: revision + 1, reason: markup('rejection') },
        readiness: { state: 'unready', reason: markup('probe') },
      }),
    ]
    for (const response of responses) t.ok(response.ok, await response.text())
    // A write with such a link is refused, but a restored backup can have one.
    await page.route(/\/(history|changes)\b/, async (route) => {
      const response = await route.fetch()
      await route.fulfill({ response, body: (await response.text()).replaceAll('https://git.example.com', 'javascript:alert(1)//') })
    })
    const pages = {
      'services/acme': ['freeze', 'message', 'emergency', 'program', 'instance', 'rejection', 'probe'],
      'data/acme': ['freeze', 'program', 'instance', 'rejection', 'probe'],
      'data/acme/env/WORKERS': ['freeze', 'message', 'emergency'],
      [`changes/${revision + 1}`]: ['message', 'emergency'],
    }
    for (const [path, texts] of Object.entries(pages)) {
      await page.goto('about:blank')
      await page.goto(`${url}/#/${path}`)
      for (const what of texts) await page.getByText(markup(what).replace('\u202e', '<U+202E>')).first().waitFor()
      if (texts.includes('message')) await page.locator('.commit').first().waitFor()
      if (path.endsWith('WORKERS')) await page.locator('.key-facts .commit').waitFor()
      t.equal(await page.locator('img, a.commit, [href^="javascript:"]').count(), 0, path)
      t.notMatch(await page.content(), /\u202e/, path)
    }
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })
})

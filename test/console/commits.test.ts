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
  for (const path of ['', 'changes/5', 'changes/5?tenant=acme', 'data/acme/env', 'data/acme/env/WORKERS', 'proposals/1']) {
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
    await page.locator(row).getByText(text).waitFor()
    t.equal(await page.locator(`${row} a`).count(), 0, path)
  }
})

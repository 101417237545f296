import { before, test } from 'tap'
import { startPodIssuer } from '../auth/jwt/pod.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { send } from './data.ts'
import { addConsole, checkAccessibility, openFromMore, openPage } from './page.ts'

before(addConsole)

const bearer = (secret: string): { authorization: string } => ({ authorization: `Bearer ${secret}` })

test('access', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t)
  const page = await openPage(t, url, 'access', { permissions: ['clipboard-read', 'clipboard-write'] })
  await page.getByText('changewell auth enable').waitFor()
  const { secret: admin } = await (await send(url, 'POST', 'auth/enable', {})).json() as { secret: string }
  for (const name of ['acme', 'acme/staging']) await send(url, 'POST', 'tenants', { name }, bearer(admin))

  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const whoami = (secret: string) => fetch(`${url}/whoami`, { headers: bearer(secret) })
  const signIn = async (secret: string): Promise<void> => {
    await page.evaluate((header) => sessionStorage.setItem('authorization', header), bearer(secret).authorization)
    await page.reload()
  }
  const create = async (name: string, read: string, write: string): Promise<void> => {
    await click('New token')
    await dialog.getByLabel('Name').fill(name)
    await dialog.getByLabel('Read').fill(read)
    await dialog.getByLabel('Write').fill(write)
  }
  const takeSecret = async (): Promise<string> => {
    await click('Copy')
    await dialog.getByText('Copied.').waitFor()
    await click('Done')
    return page.evaluate(() => navigator.clipboard.readText())
  }
  let team = ''

  await t.test('creates a token, and shows its secret once', async (t) => {
    await signIn(admin)
    await create('team', 'acme\n other \n', '*/staging')
    await checkAccessibility(t, page, 'form')
    await click('Create')
    team = await takeSecret()
    await page.getByRole('row', { name: 'team read acme, other write */staging token:admin in 90 days never' }).waitFor()
    t.notOk((await page.content()).includes(team))
    matches(t, await (await whoami(team)).json(), { identity: 'token:team', read: ['acme', 'other'], write: ['*/staging'], admin: false })
  })

  await t.test('lets a team manage tokens within its own rights, on a narrow screen', async (t) => {
    await page.setViewportSize({ width: 360, height: 740 })
    await page.goto(`${url}/#/data/acme%2Fstaging`)
    await signIn(team)
    await page.getByRole('button', { name: 'New collection' }).waitFor()
    await openFromMore(page, 'Access')
    await create('deploy', '', 'acme')
    t.equal(await page.getByRole('checkbox').count(), 0)
    await dialog.getByLabel('Lifetime').selectOption('30 days')
    await click('Create')
    await dialog.getByRole('alert').waitFor()
    await dialog.getByLabel('Write').fill('acme/staging')
    await click('Create')
    const first = await takeSecret()
    await page.getByRole('row', { name: 'deploy write acme/staging token:team in 30 days' }).waitFor()
    t.equal(await page.getByRole('link', { name: 'Rules' }).count(), 0)
    t.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'the page fits the screen')
    await checkAccessibility(t, page, 'tokens')

    await click('Rotate deploy')
    await dialog.getByLabel('The previous secret').selectOption('No longer')
    await click('Rotate')
    const second = await takeSecret()
    t.strictSame([(await whoami(first)).status, (await whoami(second)).status], [401, 200])
  })

  await t.test('names the tokens that end with a revoked one', async (t) => {
    await page.setViewportSize({ width: 1280, height: 720 })
    await signIn(admin)
    const asked = page.waitForEvent('dialog')
    // An open dialog blocks the click.
    await Promise.all([click('Revoke team'), asked.then((question) => question.accept())])
    t.match((await asked).message(), /also revokes the tokens that it has created: deploy\.$/)
    await page.getByRole('button', { name: 'Revoke team' }).waitFor({ state: 'detached' })
    t.equal((await whoami(team)).status, 401)
  })

  await t.test('edits rules, and shows the changes in the audit log', async (t) => {
    const rules = async (): Promise<unknown> => (await send(url, 'GET', 'rules', undefined, bearer(admin))).json()
    await page.getByRole('link', { name: 'Rules' }).click()
    await click('New rule')
    await dialog.getByLabel('Subject').fill('user:ann')
    await dialog.getByLabel('Read').fill('a,b')
    await dialog.getByLabel('Metrics').check()
    await click('Save')
    await click('Edit user:ann')
    await dialog.getByLabel('Write').fill('acme')
    await click('Save')
    await page.getByRole('row', { name: 'user:ann read a,b write acme metrics' }).waitFor()
    t.strictSame(await rules(), { rules: [{ subject: 'user:ann', read: ['a,b'], write: ['acme'], admin: false, metrics: true }] })
    page.once('dialog', (question) => { void question.accept() })
    await click('Delete user:ann')
    await page.getByText('There are no rules.').waitFor()

    await page.getByRole('link', { name: 'Audit log' }).click()
    await page.getByRole('row', { name: 'token:team token-rotate deploy' }).waitFor()
    t.strictSame((await page.locator('td .badge').allTextContents()).slice(0, 4), ['rule-delete', 'rule-set', 'rule-set', 'token-revoke'])
    await checkAccessibility(t, page, 'audit log')
  })

  await t.test('warns about rights on a collection, and shows who is behind a token', async (t) => {
    const warning = 'gives no access to the collection "flags" of "acme"'
    await send(url, 'POST', 'tenants/acme/collections', { name: 'flags' }, bearer(admin))
    await page.getByRole('link', { name: 'Rules' }).click()
    await click('New rule')
    await dialog.getByLabel('Subject').fill('user:bob')
    await dialog.getByLabel('Write').fill('acme/flags')
    await click('Save')
    await page.getByText(warning).waitFor()

    await page.goto(`${url}/#/access`)
    await create('ops', 'acme/flags', 'acme')
    await click('Create')
    await dialog.getByText(warning).waitFor()
    const child = await send(url, 'POST', 'tokens', { name: 'bob', write: ['acme'] }, bearer(await takeSecret()))
    const { secret } = await child.json() as { secret: string }
    const written = await send(url, 'PUT', 'tenants/acme/collections/flags/keys/beta', { data: true }, bearer(secret))
    await page.goto(`${url}/#/changes/${(await written.json() as { revision: number }).revision}`)
    await t.resolves(page.getByText('token:bob (for token:ops)').waitFor())
  })

  await t.test('grants propose, approve and audit, and lets an auditor only read', async (t) => {
    await send(url, 'PUT', 'rules/user:bob', { propose: ['acme'], audit: true }, bearer(admin))
    await page.goto(`${url}/#/access/rules`)
    await click('Edit user:bob')
    await dialog.getByLabel('Approve').fill('acme/staging')
    await click('Save')
    const rule = page.getByRole('row', { name: 'user:bob propose acme approve acme/staging audit' })
    await rule.waitFor()

    await page.goto(`${url}/#/access`)
    await create('auditor', '', '')
    await dialog.getByLabel('Audit').check()
    await click('Create')
    await signIn(await takeSecret())
    await page.getByRole('cell', { name: 'ops', exact: true }).waitFor()
    t.equal(await page.getByRole('button', { name: 'Revoke ops' }).count(), 0)
    await page.getByRole('link', { name: 'Rules' }).click()
    await rule.waitFor()
    t.equal(await page.getByRole('main').getByRole('button').count(), 0)
    await page.getByRole('link', { name: 'Audit log' }).click()
    await page.getByRole('row', { name: 'token-create auditor' }).waitFor()
  })
})

test('lists the issuer of pods with its setting and its last failure', { skip: without('chromium') }, async (t) => {
  const pods = await startPodIssuer(t)
  pods.apiServer.isDown = true
  const { url } = await startNodeProcess(t, pods.variables)
  const page = await openPage(t, url, 'access/rules')
  await t.resolves(page.getByRole('row', { name: /^kubernetes .*returned status 503.*CHANGEWELL_AUTH_SERVICE_ACCOUNTS/ }).waitFor())
  await checkAccessibility(t, page, 'issuers')
})

test('says that the listed rights do not apply in permissive mode', { skip: without('chromium') }, async (t) => {
  const { url } = await startNodeProcess(t)
  await send(url, 'POST', 'auth/enable', { permissive: true })
  const page = await openPage(t, url, 'operations')
  t.match(await page.getByText('These rights apply after').innerText(), 'every caller has all permissions')
})

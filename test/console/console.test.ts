import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import { createServer, connect, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { before, test } from 'tap'
import { createDataDirectory } from '../../plugins/raft/new-cluster.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { files } from '../auth/files.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { chooseAction } from './actions.ts'
import { checkout, fill, send } from './data.ts'
import { addConsole, openFromMore, openPage, violationsOf } from './page.ts'

const skip = without('chromium')

before(addConsole)

test('serves the console to browsers, unless it is disabled', async (t) => {
  const { url } = await startNodeProcess(t)
  const html = { headers: { accept: 'text/html' } }
  const page = await fetch(url, html)
  t.match(page.headers.get('content-security-policy'), /^default-src 'none'; script-src 'self';/)
  const names = [...(await page.text()).matchAll(/(?:src|href)="([^"]+)"/g)].map(([, name]) => name!)
  t.equal(names.length, 3)
  let bytes = 0
  for (const name of names) {
    const file = await fetch(`${url}/${name}`)
    t.match(file.headers.get('cache-control'), /immutable/)
    bytes += (await file.arrayBuffer()).byteLength
  }
  t.ok(bytes < 150_000, `the first load has ${bytes} bytes`)
  matches(t, await (await fetch(url)).json(), { name: 'changewell' })

  const other = await startNodeProcess(t, { CHANGEWELL_CONSOLE: 'false' })
  t.equal((await fetch(other.url, html)).url, `${other.url}/documentation`)
  t.equal((await fetch(`${other.url}/${names[0]}`)).status, 404)
})

test('serves the documentation with working links', async (t) => {
  const { url } = await startNodeProcess(t)
  t.equal((await fetch(`${url}/docs`)).url, `${url}/docs/`)
  const pages = new Map<string, string>()
  const links: Array<{ from: string, to: URL }> = []
  const open = [`${url}/docs/`]
  for (let address = open.pop(); address !== undefined; address = open.pop()) {
    if (pages.has(address)) continue
    const response = await fetch(address)
    if (!response.ok) t.fail(`${address}: ${response.status}`)
    const html = response.headers.get('content-type')!.startsWith('text/html') ? await response.text() : ''
    pages.set(address, html)
    for (const [, target] of html.matchAll(/(?:href|src)="([^"]+)"/g)) {
      const to = new URL(target!, address)
      if (to.origin !== url) continue
      links.push({ from: address, to })
      if (to.pathname.startsWith('/docs/')) open.push(`${url}${to.pathname}`)
    }
  }
  const sources = (await readdir(new URL('../../docs', import.meta.url), { recursive: true })).filter((name) => name.endsWith('.md'))
  const addresses = sources.map((name) => `${url}/docs/${name.replace(/(\/?README)?\.md$/, '')}`)
  t.strictSame(addresses.filter((address) => !pages.has(address)), [], 'each page has a link')
  const broken = links.filter(({ to }) => to.hash !== '' && to.pathname.startsWith('/docs/') &&
    !pages.get(`${url}${to.pathname}`)!.includes(`id="${decodeURIComponent(to.hash.slice(1))}"`))
  t.strictSame(broken.map(({ from, to }) => `${from}: ${to.href}`), [])
  t.equal((await fetch(`${url}/docs/unknown`)).status, 404)
  t.equal((await fetch(`${url}/docs/..%2findex`)).status, 404)
})

test('searches the documentation', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  const page = await openPage(t, url)
  await page.getByText('More', { exact: true }).click()
  t.equal(await page.getByRole('link', { name: 'Command line' }).getAttribute('href'), 'changewell.mjs')
  await page.getByRole('link', { name: 'Documentation' }).click()
  await page.waitForURL(`${url}/docs/`)
  await page.keyboard.press('/')
  await page.keyboard.type('undo one write')
  await page.getByRole('link', { name: 'Undo one write' }).first().click()
  await page.getByRole('heading', { name: 'Undo one write' }).waitFor()
  t.equal(new URL(page.url()).pathname, '/docs/start/undo')
  await page.getByRole('searchbox').fill('nothing has xyzzy')
  await page.getByText('No results').waitFor()
  await page.getByRole('searchbox').fill('')
  await page.getByRole('heading', { name: 'Undo one write' }).waitFor()
})

test('offers the first step while there is no tenant', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  const page = await openPage(t, url)
  const field = page.getByLabel('Tenant of the service')
  await field.fill('acme//checkout')
  for (const address of await page.locator('main a').evaluateAll((all: HTMLAnchorElement[]) => all.map(({ href }) => href))) {
    t.equal((await fetch(address)).status, 200, address)
  }
  await field.press('Enter')
  await page.getByRole('alert').waitFor()
  t.strictSame(await violationsOf(page), [])
  await field.fill('acme/production/checkout')
  await field.press('Enter')
  await page.getByRole('button', { name: 'Import a file' }).waitFor()
  await page.getByRole('link', { name: 'Services', exact: true }).click()
  await page.getByRole('link', { name: 'acme/*/checkout' }).waitFor()
})

test('edits a value, and detects that another client has changed it', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const page = await openPage(t, url, 'data')
  await page.getByRole('link', { name: 'acme' }).click()
  await page.getByRole('link', { name: 'settings' }).click()
  await page.getByRole('link', { name: 'checkout' }).click()
  await page.getByRole('button', { name: 'Edit' }).click()
  await page.getByRole('textbox', { name: 'Value' }).fill('{ "retries": 4')
  await page.getByText('Invalid JSON').waitFor()
  t.ok(await page.getByRole('button', { name: 'Preview' }).isDisabled())
  await page.getByRole('textbox', { name: 'Value' }).fill('{ "retries": 12345678901234567890 }')
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Revision 4').waitFor()
  t.match(await (await fetch(`${url}/${checkout}`)).text(), '"data":{"retries":12345678901234567890}', 'numbers keep all digits')

  await page.getByRole('button', { name: 'Edit' }).click()
  await send(url, 'PUT', checkout, { data: { retries: 7 } })
  await page.getByRole('textbox', { name: 'Value' }).fill('{ "retries": 8 }')
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Another write changed this key').waitFor()
  t.strictSame(await page.locator('.diff .removed, .diff .added').allTextContents(), ['-  "retries": 7', '+  "retries": 8'])
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { data: { retries: 7 } })
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Revision 6').waitFor()
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { data: { retries: 8 } })
})

test('asks before the Back button discards changes', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const page = await openPage(t, url, 'data/acme/settings')
  await page.getByRole('link', { name: 'checkout' }).click()
  await page.getByRole('button', { name: 'Edit' }).click()
  const editor = page.getByRole('textbox', { name: 'Value' })
  await editor.fill('{ "retries": 4 }')
  const address = page.url()
  page.once('dialog', (dialog) => { void dialog.dismiss() })
  await page.goBack()
  t.equal(await editor.inputValue(), '{ "retries": 4 }')
  t.equal(page.url(), address)
  page.once('dialog', (dialog) => { void dialog.accept() })
  await page.goBack()
  await page.getByRole('link', { name: 'checkout' }).waitFor()
})

test('shows the history of a key, and reverts the key after a preview', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  await send(url, 'PUT', checkout, { data: { retries: 5 }, message: 'Retry more often' })
  const page = await openPage(t, url, 'data/acme/settings/checkout')
  await page.getByText('Retry more often').click()
  const lines = page.locator('.diff .removed, .diff .added')
  t.strictSame(await lines.allTextContents(), ['-  "retries": 3', '+  "retries": 5'])
  await page.getByText('Retry more often').click()
  await page.locator('.history summary').last().click()
  await page.getByRole('button', { name: 'Revert to this revision' }).click()
  const preview = page.getByRole('form', { name: 'Revert to revision 3' })
  await preview.getByText('+  "retries": 3').waitFor()
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { data: { retries: 5 } }, 'the preview changes nothing')
  await page.getByLabel('Message').fill('The bank complained')
  // As a JavaScript number, this value equals 3.
  const body = '{"data":{"retries":3.00000000000000000001}}'
  await fetch(`${url}/${checkout}`, { method: 'PUT', headers: { 'content-type': 'application/json' }, body })
  await preview.getByRole('button', { name: 'Revert' }).click()
  await preview.getByText('The data has changed since the preview.').waitFor()
  await preview.getByText('-  "retries": 3.00000000000000000001').waitFor()
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { revision: 5 }, 'the changed preview must be confirmed again')
  await preview.getByRole('button', { name: 'Revert' }).click()
  await page.getByText('The bank complained').waitFor()
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { revision: 6, data: { retries: 3 } })
})

test('finds a value, exports a collection, and imports the edited file', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  await send(url, 'PUT', 'tenants/acme/collections/settings/keys/search', { data: { synonyms: true } })
  const page = await openPage(t, url, 'search?text=synonyms')
  await page.getByRole('link', { name: 'acme › settings › search' }).click()
  await page.getByLabel('Path').getByText('settings').click()
  const download = page.waitForEvent('download')
  await chooseAction(page, 'Export')
  await page.getByRole('button', { name: 'Download' }).click()
  const file = await readFile(await (await download).path(), 'utf8')
  t.equal(file, '{\n  "checkout": {\n    "retries": 3\n  },\n  "search": {\n    "synonyms": true\n  }\n}\n')

  await chooseAction(page, 'Import')
  const edited = Buffer.from(file.replace('3', '1e400').replace('{', '{"a/b":[{"c":1},{}],'))
  await page.getByLabel('File with').setInputFiles({ name: 'settings.json', mimeType: 'application/json', buffer: edited })
  await page.getByText('2 changes').waitFor()
  await send(url, 'PUT', checkout, { data: { retries: 5 } })
  await page.getByRole('button', { name: 'Import' }).last().click()
  await page.getByText('The data has changed since the preview.').waitFor()
  matches(t, await (await fetch(`${url}/${checkout}`)).json(), { data: { retries: 5 } })
  await page.getByRole('button', { name: 'Import' }).last().click()
  await page.getByRole('link', { name: 'a/b' }).click()
  await page.getByText('"c"').waitFor()
  t.match(await (await fetch(`${url}/${checkout}`)).text(), '"data":{"retries":1e400}')
})

test('shows only a part of long lists, and finds the last tenant and key', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const names = Array.from({ length: 10_000 }, (_, at) => `tenant-${String(at).padStart(5, '0')}`)
  for (let at = 0; at < names.length; at += 100) {
    await Promise.all(names.slice(at, at + 100).map((name) => send(url, 'POST', 'tenants', { name })))
  }
  for (let batch = 0; batch < 20; batch++) {
    const changes = names.slice(0, 1000).map((name) => ({ tenant: 'acme', collection: 'settings', key: `${batch + 10}-${name}`, data: batch }))
    await send(url, 'POST', 'changes', { changes })
  }
  const page = await openPage(t, url, 'data/acme/settings')
  await page.getByRole('link', { name: '10-tenant-00000' }).waitFor()
  t.ok(await page.locator('*').count() < 1000, 'the page has few elements')
  await page.getByPlaceholder('Search tenants').fill('tenant-09999')
  await page.getByRole('link', { name: 'tenant-09999' }).waitFor()
  await page.goto(`${url}/#/data/acme/settings/29-tenant-00999`)
  await page.getByRole('heading', { name: '29-tenant-00999' }).waitFor()
})

test('shows a user only the data and buttons that the policy allows', { skip }, async (t) => {
  const { config } = files(t, {
    users: ['ann', 'bob'],
    policy: { identities: { ann: { read: ['*'], write: ['*'], admin: true }, bob: { read: ['acme'] } } },
  })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_HTPASSWD: config.authHtpasswd, CHANGEWELL_AUTH_POLICY: config.authPolicy,
  })
  const admin = { authorization: `Basic ${btoa('ann:ann')}` }
  await fill(url, admin)
  await send(url, 'POST', 'tenants', { name: 'initech' }, admin)

  const page = await openPage(t, url, 'data')
  const signIn = async (password: string): Promise<void> => {
    await page.getByLabel('User').fill('bob')
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Sign in' }).click()
  }
  await signIn('wrong')
  await page.getByText('The node rejected these credentials.').waitFor()
  await signIn('bob')
  await page.getByRole('link', { name: 'acme' }).waitFor()
  t.equal(await page.getByRole('link', { name: 'initech' }).count(), 0)
  t.equal(await page.getByRole('button', { name: 'New tenant' }).count(), 0)
  await page.goto(`${url}/#/data/acme/settings/checkout`)
  await page.getByText('"retries"').waitFor()
  t.equal(await page.getByRole('button', { name: /Edit|Delete/ }).count(), 0)
  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByLabel('Password').waitFor()
})

test('signs in with the client certificate of the browser', { skip }, async (t) => {
  const [pem, clients] = [new PemFolder(t), authority('Client CA')]
  const { tlsCert, tlsKey } = pem.server(leaf(authority('Server CA')))
  const { config } = files(t, { policy: { identities: { ann: { read: ['*'], admin: true } } } })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_TLS_CERT: tlsCert,
    CHANGEWELL_TLS_KEY: tlsKey,
    CHANGEWELL_CLIENT_CA: pem.clients([clients], 'required').clientCa,
    CHANGEWELL_CLIENT_AUTH: 'required',
    CHANGEWELL_AUTH_POLICY: config.authPolicy,
  })
  const { certificate, key } = leaf(clients, { commonName: 'ann' })
  const page = await openPage(t, url, '', {
    ignoreHTTPSErrors: true,
    clientCertificates: [{ origin: url, cert: Buffer.from(certificate), key: Buffer.from(key) }],
  })
  await page.getByText('ann', { exact: true }).waitFor()
  await openFromMore(page, 'Operations')
  t.equal(await page.getByRole('link', { name: 'Sign in' }).count(), 0)
})

test('keeps the edited text when the credentials expire, and removes all data after the sign-out', { skip }, async (t) => {
  const { config } = files(t, {
    users: ['ann'], policy: { anonymous: { read: ['acme'] }, identities: { ann: { read: ['*'], write: ['*'] } } },
  })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_HTPASSWD: config.authHtpasswd, CHANGEWELL_AUTH_POLICY: config.authPolicy,
  })
  const admin = { authorization: `Basic ${btoa('ann:ann')}` }
  await fill(url, admin)
  await send(url, 'POST', 'tenants', { name: 'initech' }, admin)
  const page = await openPage(t, url, 'sign-in')
  await page.getByLabel('User').fill('ann')
  await page.getByLabel('Password').fill('ann')
  await page.getByRole('button', { name: 'Sign in' }).click()
  await page.getByText('ann', { exact: true }).waitFor()
  await page.goto(`${url}/#/data/acme/settings/checkout`)
  await page.getByRole('button', { name: 'Edit' }).click()
  await page.getByRole('textbox', { name: 'Value' }).fill('"edited"')
  await page.evaluate(() => sessionStorage.setItem('authorization', 'Bearer expired'))
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('The node rejected your credentials.').waitFor()
  t.equal(await page.getByRole('textbox', { name: 'Value' }).inputValue(), '"edited"')

  await page.getByRole('link', { name: 'initech' }).waitFor()
  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByRole('link', { name: 'initech' }).waitFor({ state: 'detached' })
  await page.getByRole('link', { name: 'acme' }).first().waitFor()
})

test('saves only the cluster settings that the user has edited', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  const page = await openPage(t, url, 'operations')
  await page.getByRole('cell', { name: 'leader' }).waitFor()
  await page.getByText('The cluster tolerates no further failure').waitFor()
  await page.getByRole('button', { name: 'Edit' }).click()
  await send(url, 'PUT', 'cluster/settings', { historyChanges: 5000 })
  const editor = page.getByRole('textbox', { name: 'Cluster settings' })
  await editor.fill((await editor.inputValue()).replace(/(?<="historyDays": )[^,]+/, '9'))
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByRole('button', { name: 'Edit' }).waitFor()
  matches(t, await (await fetch(`${url}/cluster/settings`)).json(), { historyDays: 9, historyChanges: 5000 })
  await page.getByText('5000').waitFor()
  await page.getByRole('button', { name: 'Edit' }).click()
  await send(url, 'PUT', 'cluster/settings', { historyDays: 10 })
  await editor.fill((await editor.inputValue()).replace(/(?<="historyDays": )[^,]+/, '11'))
  await page.getByRole('button', { name: 'Preview' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Another caller has changed "historyDays"').waitFor()
  matches(t, await (await fetch(`${url}/cluster/settings`)).json(), { historyDays: 10 })
})

test('shows the changes of a restored backup, and why the feed cannot connect', { skip }, async (t) => {
  const { url: source } = await startNodeProcess(t)
  await fill(source)
  const backup = Buffer.from(await (await fetch(`${source}/backup`)).arrayBuffer())
  const dataDir = join(tempDir(t), 'data')
  await createDataDirectory(dataDir, (store) => restoreBackup(store, readBackup(Readable.from([backup]))))
  const { url } = await startNodeProcess(t, { CHANGEWELL_DATA_DIR: dataDir, CHANGEWELL_STREAMS_MAX: '1' })
  // The variable keeps the stream open: `fetch` closes a response that the garbage collector finds.
  const stream = await fetch(`${url}/changes?since=now`, { headers: { accept: 'application/x-ndjson' } })
  const page = await openPage(t, url, 'changes')
  await page.getByText('This node has reached its limit of 1 reader').waitFor()
  await stream.body!.cancel()
  await page.getByText('Live', { exact: true }).waitFor()
  await page.getByText('retries: 3').waitFor()
  t.strictSame(await page.locator('.change-revision').allTextContents(), ['3', '2', '1'])

  const { revision, timestamp } = await (await send(url, 'PUT', checkout, { data: 4 })).json() as Record<string, unknown>
  await page.goto(`${url}/#/changes?from=${timestamp}&until=${timestamp}`)
  await page.getByText('1 change. The search is complete.').waitFor()
  t.strictSame(await page.locator('.change-revision').allTextContents(), [String(revision)], 'finds a time after the lost revisions')
})

test('shows every change once although the leader is killed', { skip }, async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  // A load balancer, which sends new connections to a running node.
  let target = leader
  const balancer = createServer((socket) => {
    const { port, hostname } = new URL(target.url)
    const node = connect(Number(port), hostname)
    for (const [from, to] of [[socket, node], [node, socket]] as const) from.on('error', () => to.destroy()).pipe(to)
  }).listen(0, '127.0.0.1')
  await once(balancer, 'listening')
  t.teardown(() => balancer.close())

  await cluster.nodes[0]!.write('POST', '/tenants', { name: 't' })
  await cluster.nodes[0]!.write('POST', '/tenants/t/collections', { name: 'c' })
  const page = await openPage(t, `http://127.0.0.1:${(balancer.address() as AddressInfo).port}`, 'changes', { viewport: { width: 1000, height: 4000 } })
  await page.getByText('Live', { exact: true }).waitFor()
  for (let count = 0; count < 10; count++) await leader.set('k', count)
  await leader.kill()
  target = cluster.up[0]!
  for (let count = 0; count < 10; count++) await target.set('k', count)

  await page.getByText('Live', { exact: true }).waitFor()
  await page.getByRole('button', { name: 'Pause' }).click()
  for (let count = 0; count < 10; count++) await target.set('k', count)
  await page.getByRole('button', { name: 'Continue' }).click()
  await page.getByText('32', { exact: true }).waitFor()
  t.strictSame(await page.locator('.change-revision').allTextContents(), Array.from({ length: 32 }, (_, at) => String(32 - at)))
})

test('has no accessibility violations, and fits a narrow screen', { skip }, async (t) => {
  const { url } = await startNodeProcess(t)
  await fill(url)
  const page = await openPage(t, url, '', { viewport: { width: 360, height: 740 } })
  const pages = ['', 'data', 'data/acme', 'data/acme/settings', 'data/acme/settings/checkout', 'services', 'services/acme', 'changes', 'changes/3', 'proposals', 'operations', 'search?text=3', 'sign-in']
  for (const path of [...pages.map((page) => `#/${page}`), 'docs/', 'docs/start/undo', 'docs/reference/errors']) {
    await page.goto(`${url}/${path}`)
    await page.locator('h1:visible').waitFor()
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme })
      t.strictSame(await violationsOf(page), [], `${path}, ${colorScheme}`)
    }
    t.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${path} fits the screen`)
  }
})

/**
 * Starts a cluster with example data, and saves screenshots of the console.
 *
 * - `npm run screenshots` updates the images in docs/images.
 * - `npm run screenshots -- DIRECTORY` saves all pages in both themes and three widths, to check the design.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { chromium, type Browser } from 'playwright-core'

const project = fileURLToPath(new URL('..', import.meta.url))

const key = 'data/acme/settings/checkout'

const pages: Record<string, string> = {
  overview: '',
  data: 'data',
  tenant: 'data/acme',
  collection: 'data/acme/settings',
  key,
  text: 'data/acme/settings/nginx.conf',
  inherited: 'data/acme/production/config',
  compare: 'compare/acme/config',
  search: 'search?text=EUR',
  changes: 'changes',
  change: 'changes/7',
  access: 'access',
  audit: 'access/audit',
  operations: 'operations',
}

const users = ['ann', 'ben']
const tokenOf = (user: string): string => `${user}-0123456789abcdefghij`

type Json = unknown

const http = { timeoutMs: 250, retries: 3, keepAlive: true, compression: 'br' }

const tenants: Record<string, Record<string, Record<string, Json>>> = {
  acme: {
    settings: {
      checkout: { currency: 'EUR', paymentTimeoutMs: 8000, retries: 3, methods: ['card', 'paypal'] },
      search: { resultsPerPage: 24, synonyms: true, boost: { title: 4, description: 1 } },
      mail: { sender: 'shop@acme.example', smtp: { host: 'mail.acme.example', port: 587 } },
      'nginx.conf': 'server {\n  listen 443 ssl;\n  server_name shop.acme.example;\n}\n',
    },
    config: { currency: 'EUR', 'db.pool': 10, http, 'log.level': 'info', 'mail.sender': 'shop@acme.example' },
    features: { 'new-basket': { percent: 25 }, 'dark-mode': { percent: 100 }, 'express-delivery': { percent: 0 } },
  },
  'acme/dev': { config: { 'db.url': 'postgres://localhost/shop', 'log.level': 'debug', 'new-basket': { percent: 100 } } },
  'acme/staging': { config: { 'db.url': 'postgres://stage-db/shop', http: { ...http, timeoutMs: 800, retries: 5 }, 'new-basket': { percent: 100 } } },
  'acme/production': { config: { 'db.url': 'postgres://prod-db/shop', 'db.pool': 50, 'log.level': 'warn' } },
  globex: { routing: { 'fra-1': { weight: 60 }, 'ams-2': { weight: 40 } } },
  initech: { reports: { weekly: { day: 'monday', recipients: ['bill@initech.example'] } } },
}

const edits: [user: string, message: string, data: Json][] = [
  ['ann', 'Accept invoices', { currency: 'EUR', paymentTimeoutMs: 8000, retries: 3, methods: ['card', 'paypal', 'invoice'] }],
  ['ben', 'Give slow banks more time', { currency: 'EUR', paymentTimeoutMs: 15000, retries: 3, methods: ['card', 'paypal', 'invoice'] }],
]

const directory = mkdtempSync(join(tmpdir(), 'changewell-screenshots-'))
const children: ChildProcess[] = []
let browser: Browser | null = null
try {
  const url = await startCluster()
  await fill(url)
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] })
  const [target] = process.argv.slice(2)
  if (target === undefined) {
    const images = join(project, 'docs/images')
    await save(browser, url, images, ['key', 'compare', 'changes', 'overview'], [1100], ['light'])
  } else {
    await save(browser, url, target, Object.keys(pages), [1280, 768, 360], ['light', 'dark'])
  }
} finally {
  await browser?.close()
  const ended = children.map((child) => once(child, 'close'))
  for (const child of children) child.kill()
  await Promise.all(ended)
  rmSync(directory, { recursive: true })
}

/** Returns the URL of the first node. */
async function startCluster (): Promise<string> {
  const [tokens, policy] = [join(directory, 'tokens'), join(directory, 'policy.json')]
  writeFileSync(tokens, users.map((user) => `${tokenOf(user)} ${user}\n`).join(''))
  const rights = { read: ['*'], write: ['*'], admin: true, metrics: true }
  writeFileSync(policy, JSON.stringify({ identities: { ann: rights, ben: { ...rights, write: ['acme'], admin: false } } }))
  const urls: string[] = []
  let peer = ''
  for (const name of ['node-1', 'node-2', 'node-3']) {
    const child = spawn(process.execPath, [join(project, 'dist/app/main.js'), 'serve'], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {
        PATH: process.env.PATH,
        CHANGEWELL_PORT: '0',
        CHANGEWELL_PEER_PORT: '0',
        CHANGEWELL_DATA_DIR: join(directory, name),
        CHANGEWELL_JOIN: peer,
        CHANGEWELL_NODE_NAME: name,
        CHANGEWELL_LOG_FORMAT: 'json',
        CHANGEWELL_AUTH_TOKENS: tokens,
        CHANGEWELL_AUTH_POLICY: policy,
      },
    })
    children.push(child)
    for await (const line of createInterface({ input: child.stdout! })) {
      if (peer === '') peer = /listening for peers at ([^"\s]+)/.exec(line)?.[1] ?? ''
      const url = /listening for clients at (http:[^"\s]+)/.exec(line)?.[1]
      if (url === undefined) continue
      urls.push(url)
      break
    }
    child.stdout!.resume()
  }
  return urls[0]!
}

async function send (url: string, method: string, path: string, body?: object, user = 'ann'): Promise<void> {
  const headers = { ...body !== undefined && { 'content-type': 'application/json' }, authorization: `Bearer ${tokenOf(user)}` }
  const response = await fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(body) })
  if (!response.ok) throw new Error(await response.text())
}

/** Gives the charts something to show. */
async function writeForSeconds (url: string, seconds: number): Promise<void> {
  const end = Date.now() + seconds * 1000
  while (Date.now() < end) {
    const weight = Math.round(50 + 30 * Math.sin(Date.now() / 3000))
    await send(url, 'PUT', 'tenants/globex/collections/routing/keys/fra-1', { data: { weight } })
    await sleep(weight)
  }
}

async function fill (url: string): Promise<void> {
  for (const [tenant, collections] of Object.entries(tenants)) {
    const path = `tenants/${encodeURIComponent(tenant)}/collections`
    await send(url, 'POST', 'tenants', { name: tenant })
    for (const [collection, values] of Object.entries(collections)) {
      await send(url, 'POST', path, { name: collection })
      for (const [name, data] of Object.entries(values)) await send(url, 'PUT', `${path}/${collection}/keys/${name}`, { data })
    }
  }
  await send(url, 'PUT', 'tenants/acme/collections/config/sharing')
  await send(url, 'POST', 'tokens', { name: 'deploy', read: ['acme'], write: ['acme/staging'], expiresSeconds: 90 * 86_400 })
  for (const [user, message, data] of edits) {
    await send(url, 'PUT', 'tenants/acme/collections/settings/keys/checkout', { data, message }, user)
  }
}

async function save (
  browser: Browser, url: string, target: string, names: string[], widths: number[], themes: ('light' | 'dark')[]
): Promise<void> {
  mkdirSync(target, { recursive: true })
  for (const colorScheme of themes) {
    for (const width of widths) {
      const context = await browser.newContext({ colorScheme, viewport: { width, height: 720 } })
      await context.addInitScript(`sessionStorage.setItem('authorization', 'Bearer ${tokenOf('ann')}')`)
      const page = await context.newPage()
      for (const name of names) {
        await page.goto(`${url}/#/${pages[name]}`)
        await page.locator('h1:visible').last().waitFor()
        if (name === 'key') await page.locator('.history summary').first().click()
        if (name === 'overview') await writeForSeconds(url, widths.length === 1 ? 20 : 4)
        else await page.waitForTimeout(500)
        const file = widths.length === 1 && themes.length === 1 ? name : `${name}-${width}-${colorScheme}`
        await page.mouse.move(0, 0)
        await page.screenshot({ path: join(target, `${file}.png`) })
      }
      await context.close()
    }
  }
}

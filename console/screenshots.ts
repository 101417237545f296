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
import { fileURLToPath } from 'node:url'
import { chromium, type Browser } from 'playwright-core'
import { fill, identities, tokenOf } from './example-data.ts'

const project = fileURLToPath(new URL('..', import.meta.url))

const tenant = `data/${encodeURIComponent('acme/production/checkout')}`

const pages: Record<string, string> = {
  overview: '',
  proposals: 'proposals?all=true',
  services: 'services',
  service: `services/${encodeURIComponent('acme/*/checkout')}`,
  team: `services/${encodeURIComponent('acme/*/checkout')}`,
  tenant,
  collection: `${tenant}/config`,
  key: `${tenant}/config/payment`,
  compare: 'compare/acme%2Fproduction%2Fcheckout/config',
  search: 'search?text=EUR',
  changes: 'changes',
  change: 'changes/7',
  access: 'access',
  audit: 'access/audit',
  operations: 'operations',
}

/** A developer opens the other pages. */
const users: Record<string, string> = { access: 'ops', audit: 'ops', operations: 'ops', team: 'team' }

const directory = mkdtempSync(join(tmpdir(), 'changewell-screenshots-'))
const children: ChildProcess[] = []
let browser: Browser | null = null
try {
  const url = await startCluster()
  for (const [name, id] of Object.entries(await fill(url))) pages[name] = `proposals/${id}`
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] })
  const [target] = process.argv.slice(2)
  if (target === undefined) {
    const images = join(project, 'docs/images')
    await save(browser, url, images, ['service', 'review'], [1280], ['light'])
  } else {
    await save(browser, url, target, Object.keys(pages), [1440, 768, 360], ['light', 'dark'])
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
  writeFileSync(tokens, Object.keys(identities).map((user) => `${tokenOf(user)} ${user}\n`).join(''))
  writeFileSync(policy, JSON.stringify({ identities }))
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

async function save (
  browser: Browser, url: string, target: string, names: string[], widths: number[], themes: ('light' | 'dark')[]
): Promise<void> {
  mkdirSync(target, { recursive: true })
  for (const colorScheme of themes) {
    for (const width of widths) {
      const context = await browser.newContext({ colorScheme, viewport: { width, height: 800 } })
      for (const name of names) {
        const page = await context.newPage()
        const token = tokenOf(users[name] ?? 'ann')
        await page.addInitScript(`sessionStorage.setItem('authorization', 'Bearer ${token}')`)
        await page.goto(`${url}/#/${pages[name]}`)
        await page.locator('h1:visible').last().waitFor()
        if (name === 'key') await page.locator('.history summary').first().click()
        if (['service', 'team', 'changes'].includes(name)) await page.locator('.writes ins').first().waitFor()
        await page.waitForTimeout(2000)
        const file = widths.length === 1 && themes.length === 1 ? name : `${name}-${width}-${colorScheme}`
        await page.mouse.move(0, 0)
        await page.screenshot({ path: join(target, `${file}.png`), fullPage: true })
        await page.close()
      }
      await context.close()
    }
  }
}

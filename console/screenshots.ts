/**
 * Starts a cluster with example data, and saves screenshots of the console.
 *
 * - `npm run screenshots` updates the images in docs/images.
 * - `npm run screenshots -- DIRECTORY [PAGE...]` saves these pages, or all, to check the design: for a desktop in
 *   both themes, and for a phone.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { chromium, type Browser } from 'playwright-core'
import type { Replica } from '../clients/node/src/index.ts'
import { fill, identities, tokenOf } from './example-data.ts'

const project = fileURLToPath(new URL('..', import.meta.url))

const tenant = `data/${encodeURIComponent('acme/production/checkout')}`

const pages: Record<string, string> = {
  services: '',
  'team-services': '',
  proposals: 'proposals?all=true',
  service: `services/${encodeURIComponent('acme/*/checkout')}`,
  team: `services/${encodeURIComponent('acme/*/checkout')}`,
  billing: `services/${encodeURIComponent('acme/*/billing')}`,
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
const users: Record<string, string> = { access: 'ops', audit: 'ops', operations: 'ops', team: 'team', 'team-services': 'team' }

interface Shot {
  file: string
  name: string
  width: number
  /** Without it, the picture has the whole page. */
  height?: number
  colorScheme: 'light' | 'dark'
}

/** The pictures of the manual, with their heights. */
const images = { services: 785, service: 800, review: 810, caught: 660 }

const looks = [[1440, 'light'], [1440, 'dark'], [390, 'light']] as const

const directory = mkdtempSync(join(tmpdir(), 'changewell-screenshots-'))
const children: ChildProcess[] = []
const instances: Replica[] = []
let browser: Browser | null = null
try {
  const url = await startCluster()
  for (const [name, id] of Object.entries(await fill(url, instances))) pages[name] = `proposals/${id}`
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] })
  const [target, ...names] = process.argv.slice(2)
  const shots: Shot[] = target === undefined
    ? Object.entries(images).map(([name, height]) => (
      { file: join(project, `docs/images/${name}.png`), name, width: 1280, height, colorScheme: 'light' }))
    : (names.length > 0 ? names : Object.keys(pages)).flatMap((name) => looks.map(([width, colorScheme]) => (
        { file: join(target, `${name}-${width}-${colorScheme}.png`), name, width, colorScheme })))
  for (const shot of shots) await save(browser, url, shot)
} finally {
  await browser?.close()
  await Promise.all(instances.map((instance) => instance.close()))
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

async function save (browser: Browser, url: string, { file, name, width, height, colorScheme }: Shot): Promise<void> {
  if (pages[name] === undefined) throw new Error(`Unknown page ${name}. Choose from: ${Object.keys(pages).join(', ')}`)
  const page = await browser.newPage({ colorScheme, viewport: { width, height: height ?? 800 } })
  await page.addInitScript(`sessionStorage.setItem('authorization', 'Bearer ${tokenOf(users[name] ?? 'ann')}')`)
  await page.goto(`${url}/#/${pages[name]}`)
  await page.locator('h1:visible').last().waitFor()
  if (name === 'key') await page.locator('.history summary').first().click()
  if (['service', 'team', 'changes'].includes(name)) await page.locator('.writes ins').first().waitFor()
  await page.waitForTimeout(2500)
  await page.mouse.move(0, 0)
  await page.screenshot({ path: file, fullPage: height === undefined })
  await page.close()
}

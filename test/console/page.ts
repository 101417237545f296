import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import axe from 'axe-core'
import { chromium, type Browser, type BrowserContextOptions, type Locator, type Page } from 'playwright-core'
import root, { type Test } from 'tap'
import { buildConsole } from '../../console/build.js'
import { program } from '../support/build.ts'

/**
 * Adds the console to the compiled program that the tests start. Other test files can start this program at any time,
 * so a link to the finished folder replaces the previous link in one step.
 */
export async function addConsole (): Promise<void> {
  const link = join(dirname(program()), '../browser')
  const folder = mkdtempSync(`${link}-`)
  await buildConsole(folder)
  symlinkSync(folder, `${folder}.link`)
  renameSync(`${folder}.link`, link)
}

let browser: Promise<Browser> | null = null

/** The tests of a file share one Chromium. Each page has a context of its own, without cookies or stored data. */
function sharedBrowser (): Promise<Browser> {
  browser ??= chromium.launch({
    executablePath: '/usr/bin/chromium',
    // Chromium does not start as root if its sandbox is enabled.
    args: process.getuid?.() === 0 ? ['--no-sandbox'] : [],
  })
  return browser
}

root.teardown(async () => { await (await browser)?.close() })

/**
 * Opens a page of the console in Chromium. When the test ends, checks that the page caused no errors, including
 * violations of its Content-Security-Policy, and sent no request to another origin.
 *
 * @param path address of the page, such as `data/acme`
 * @param issuer origin of an identity provider, which the page may also open
 */
export async function openPage (
  t: Test, url: string, path = '', options: BrowserContextOptions = {}, issuer?: string
): Promise<Page> {
  const context = await (await sharedBrowser()).newContext(options)
  t.teardown(() => context.close())
  const page = await context.newPage()
  page.setDefaultTimeout(20_000)
  const faults: string[] = []
  page.on('pageerror', ({ message }) => faults.push(message))
  page.on('console', (message) => {
    // Chromium also reports each response with an error status.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) faults.push(message.text())
  })
  page.on('request', (request) => {
    if (![new URL(url).origin, issuer].includes(new URL(request.url()).origin)) faults.push(`request to ${request.url()}`)
  })
  t.teardown(() => assert.deepEqual(faults, []))
  await page.goto(`${url}/#/${path}`)
  return page
}

/** Opens one of the rare pages from the menu. */
export async function openFromMore (page: Page, name: string): Promise<void> {
  const menu = page.getByRole('navigation', { name: 'Pages' })
  await menu.getByText('More').click()
  await menu.getByRole('link', { name }).click()
}

/** Waits for differences, and returns their removed and added lines. */
export async function changedLines (part: Page | Locator): Promise<string[]> {
  await part.getByLabel('Differences').waitFor()
  return part.locator('.diff .removed, .diff .added').allTextContents()
}

/** Checks the accessibility of the page as it is. */
export async function violationsOf (page: Page): Promise<string[]> {
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source)
  const { violations } = await page.evaluate(() => (window as unknown as { axe: typeof axe }).axe.run())
  return violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)
}

/** Checks the accessibility of the page in both themes. */
export async function checkAccessibility (t: Test, page: Page, name: string): Promise<void> {
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    t.strictSame(await violationsOf(page), [], `${name}, ${colorScheme}`)
  }
}

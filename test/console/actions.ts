/** The menu with the actions of a page, apart from its main one. */
import type { Locator, Page } from 'playwright-core'

export async function openActions (part: Page | Locator): Promise<void> {
  await part.locator('summary', { hasText: /^Actions$/ }).click()
}

export async function chooseAction (part: Page | Locator, name: string): Promise<void> {
  await openActions(part)
  await part.locator('.more[open]').getByText(name, { exact: true }).click()
}

/** Finds an action also while the menu is closed. */
export function actionOf (page: Page, name: string): Locator {
  return page.locator('main .more').getByText(name, { exact: true })
}

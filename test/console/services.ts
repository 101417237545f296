/** A node with 30 services in three environments, and the console of a developer. */
import type { Locator, Page } from 'playwright-core'
import type { Test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { send } from './data.ts'
import { openPage } from './page.ts'

/** Bob writes the first tenant, and can only propose for the second. Ann has all roles. */
export const [dev, production] = ['acme/shop/dev', 'acme/shop/production']

export const tenantPath = (tenant: string): string => `tenants/${encodeURIComponent(tenant)}`

const identities = {
  ann: { read: ['*'], write: ['*'], approve: ['*'], admin: true },
  bob: { read: ['acme'], write: [dev], propose: ['acme/shop'] },
}

function firstChanges (): object[] {
  const services = ['acme/shop', ...Array.from({ length: 29 }, (_, at) => `acme/service-${at + 10}`)]
  const tenants = services.flatMap((name) => [name, `${name}/dev`, `${name}/staging`, `${name}/production`])
  const values = {
    'acme/shop': { REGION: 'eu' },
    [dev]: { WORKERS: 2, DEBUG: true, DB_URL: 'postgres://db/shop', LIMITS: { rate: 5 } },
    [production]: { WORKERS: 8, DEBUG: false },
  }
  return [
    ...['acme', ...tenants].map((tenant) => ({ type: 'tenant-create', tenant })),
    { type: 'tenant-create', tenant: `${production}/canary`, ring: true },
    ...Object.entries(values).flatMap(([tenant, own]) => [
      { type: 'collection-create', tenant, collection: 'env' },
      ...Object.entries(own).map(([key, data]) => ({ tenant, collection: 'env', key, data })),
    ]),
    { type: 'collection-update', tenant: 'acme/shop', collection: 'env', shared: true },
  ]
}

/** The page has the credentials of Bob, and the requests have those of Ann. */
export async function openServices (t: Test) {
  const { config } = files(t, { tokens: ['ann', 'bob'], policy: { identities } })
  const { url } = await startNodeProcess(t, {
    CHANGEWELL_AUTH_TOKENS: config.authTokens, CHANGEWELL_AUTH_POLICY: config.authPolicy,
  })
  const request = async (method: string, path: string, body?: object): Promise<any> => (
    await (await send(url, method, path, body, bearer('ann'))).json())
  await request('POST', 'imports', { changes: firstChanges() })
  const page = await openPage(t, url, 'data', { extraHTTPHeaders: bearer('bob') })
  const keyPath = (tenant: string, key: string): string => `${tenantPath(tenant)}/collections/env/keys/${key}`
  const click = (name: string | RegExp, part: Page | Locator = page) => part.getByRole('button', { name, exact: true }).click()
  return {
    url,
    page,
    request,
    click,
    field: page.getByRole('textbox', { name: 'Value' }),
    read: (tenant: string, key: string) => request('GET', keyPath(tenant, key)),
    put: (tenant: string, key: string, data: unknown) => request('PUT', keyPath(tenant, key), { data }),
    /** Opens a tenant, a collection or a key. */
    async open (...path: string[]): Promise<void> {
      await page.goto(`${url}/#/data/${path.map(encodeURIComponent).join('/')}`)
      await page.locator(`[aria-current][title="${path[0]}"]`).waitFor({ state: 'attached' })
      await page.getByRole('heading', { name: path.at(-1)!, exact: true }).waitFor()
    },
    chooseFile: (text: string) => page.getByLabel('File with').setInputFiles({ name: 'a.env', mimeType: 'text/plain', buffer: Buffer.from(text) }),
    /** Clicks Propose, and returns the proposal to whose page the console leads. */
    async propose (): Promise<any> {
      await click('Propose')
      await page.waitForURL(/#\/proposals\/\d+$/)
      return await request('GET', new URL(page.url()).hash.slice(2))
    },
  }
}

import { before, test } from 'tap'
import { hashOf, keyOf } from '../../formats/mark/item.ts'
import { emptyState, encodeState, type MarkEntry, type Waiting } from '../../formats/mark/state.ts'
import { without } from '../support/requirements.ts'
import { addConsole, checkAccessibility } from './page.ts'
import { dev, openServices, production } from './services.ts'

before(addConsole)

test('shows what is left out of a service until the cluster agrees', { skip: without('chromium') }, async (t) => {
  const { url, page, request, put } = await openServices(t)
  const hashed = (value: unknown): string => hashOf(Buffer.from(JSON.stringify(value)))
  const idOf = (tenant: string, key: string): string => keyOf({ tenant, collection: 'env', key })
  const entries = new Map<string, MarkEntry>([
    [idOf(production, 'WORKERS'), [hashed(12), hashed(8), '9fceb02d0ae5', 1]],
    [idOf(production, '<b>NEW'), [hashed(1), '', '9fceb02d0ae5', 1]],
    [idOf('acme/service-10/dev', 'OTHER'), [hashed(1), '', '9fceb02d0ae5', 1]],
  ])
  const waiting = new Map<string, Waiting>([[idOf(dev, 'WORKERS'), [hashed(3), '1b2c3d4e5f60', 'frozen']]])
  await request('PUT', 'tenants/acme/marks/git', { ifVersion: 0, parts: [encodeState({ ...emptyState(), entries, waiting })] })
  await page.goto(`${url}/#/services/${encodeURIComponent('acme/shop')}`)
  const notice = page.getByRole('note', { name: 'Left out' })
  await notice.waitFor()
  t.strictSame(await notice.locator('p, li').allInnerTexts(), [
    'Changes from Git are not in effect',
    '1 change up to commit 1b2c3d4e5f: waiting for the end of a freeze',
    `${dev}/env/WORKERS`,
    'The next job after the freeze catches up.',
    '2 changes up to commit 9fceb02d0a: taken back by an abort or an undo',
    `${production}/env/WORKERS`,
    `${production}/env/<b>NEW`,
    'Correct or revert the change in Git, or run the job with --overwrite.',
  ])
  await checkAccessibility(t, page, 'left out')

  await Promise.all([put(dev, 'WORKERS', 3), put(production, 'WORKERS', 12), put(production, '<b>NEW', 1)])
  await notice.waitFor({ state: 'detached' })
  await request('PUT', 'tenants/acme/marks/git', { ifVersion: 1, parts: ['AAAA'] })
  await page.reload()
  await t.resolves(page.getByText('The comparison with Git is incomplete.').waitFor())
})

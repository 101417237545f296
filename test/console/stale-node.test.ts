import { test } from 'tap'
import { Cluster } from '../support/cluster/cluster.ts'
import { without } from '../support/requirements.ts'
import { addConsole, openPage } from './page.ts'

test('warns on an open page while its node is cut off', { skip: without('chromium') }, async (t) => {
  await addConsole()
  const cluster = await Cluster.start(t, 3)
  const [node] = await cluster.followers()
  const page = await openPage(t, node!.url, 'data')
  await page.getByText('New tenant').first().waitFor()
  const warning = page.getByText('this page may be out of date')
  cluster.isolate(node!)
  await t.resolves(warning.waitFor())
  cluster.healAll()
  await t.resolves(warning.waitFor({ state: 'hidden' }))
})

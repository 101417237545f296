import { test } from 'tap'
import type { Risk } from '../../model/risk.ts'
import { run } from '../app/command.ts'
import { addConsole, openPage } from './page.ts'
import { authority, days, leaf, PemFolder } from '../support/certificates.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { environmentOf } from '../tls/environment.ts'

test('reports the risks of all nodes', async (t) => {
  await addConsole()
  const ca = authority('Old', { notBefore: days(-300), notAfter: days(5) })
  const folder = new PemFolder(t)
  const cluster = await Cluster.start(t, 1, environmentOf(new PemFolder(t).peers(leaf(ca), [ca])))
  const { url, proxy } = cluster.nodes[0]!
  await cluster.add({ ...environmentOf(folder.peers(leaf(ca), [ca])), CHANGEWELL_JOIN: proxy.address })
  await cluster.settled()
  async function problems (): Promise<string[]> {
    const { risks } = JSON.parse((await run(t, ['status', '--json', '--url', url])).stdout) as { risks: Risk[] }
    return risks.map(({ problem }) => problem).sort()
  }
  matches(t, await problems(), [/^Node node-1: The CA CN=Old for peers/, /^Node node-2: The CA CN=Old for peers/])

  await t.test('in the console', { skip: without('chromium') }, async (t) => {
    const page = await openPage(t, url, 'operations')
    await t.resolves(page.getByText('Node node-2: The CA CN=Old for peers expires').waitFor())
  })

  await t.test('after one node has got a CA that the other does not trust', async (t) => {
    const other = authority('New')
    folder.peers(leaf(other), [other])
    await waitFor(async () => /node-1: A restart would cut off node-2/.test(String(await problems())), 'the risk')
    t.equal((await run(t, ['status', '--url', url])).code, 0)
  })
})

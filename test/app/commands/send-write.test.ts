import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { Fleet } from '../../rollouts/fleet.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { commandsOf } from '../command.ts'

const node = await startNode(t)
const cli = commandsOf(t, node)

/**
 * Starts a proxy that records the method and the last segment of the path of each request.
 *
 * @param before runs before a request is passed on
 */
async function recordRequests (
  t: Test, before?: (method: string) => Promise<void>
): Promise<{ url: string, requests: string[] }> {
  const requests: string[] = []
  const server = createServer(async (incoming, outgoing) => {
    const { method, headers } = incoming
    const url = new URL(incoming.url!, node.url)
    requests.push(`${method} ${url.pathname.split('/').at(-1)}`)
    await before?.(method!)
    incoming.pipe(request(url, { method, headers }, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode!, response.headers))
    }))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => { server.close() })
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests }
}

t.test('repeats no request when a protection turns a write into a rollout', async (t) => {
  const { tenant } = await Fleet.create(t, node, ['web'])
  await cli('protect', tenant, '--stages', '50%:1s')
  const cases = [
    { words: ['put', `${tenant}/env`, 'MODE', '1'], refused: ['PUT MODE', 'GET MODE'] },
    { words: ['rm', `${tenant}/env`, 'MODE'], refused: ['POST changes'] },
  ]
  for (const { words, refused } of cases) {
    const { url, requests } = await recordRequests(t)
    matches(t, await cli(...words, '--wait', '10s', '--url', url), { code: 0, stdout: /^revision \d+\n$/ })
    const beforeSubmission = requests.slice(0, requests.indexOf('POST imports'))
    t.strictSame(beforeSubmission, ['GET consumers', 'GET rollouts', ...refused, 'GET proposals'], words.join(' '))
  }
})

t.test('patches the newest value after a protection has refused the patch', async (t) => {
  const { tenant } = await Fleet.create(t, node, ['web'])
  const key = [`${tenant}/env`, 'limits']
  await cli('put', ...key, '{"a":1}')
  await cli('protect', tenant, '--stages', '50%:1s')
  const { url } = await recordRequests(t, async (method) => {
    if (method === 'PATCH') await cli('put', ...key, '{"a":2}', '--emergency', 'another writer')
  })
  matches(t, await cli('patch', ...key, '{"b":1}', '--wait', '10s', '--url', url), { code: 0 })
  t.strictSame(JSON.parse((await cli('get', ...key)).stdout), { a: 2, b: 1 })
})

t.test('does not take an invalid value for a field that the node lacks', async (t) => {
  matches(t, await cli('tenants', 'create', 'top', '--ring'), { code: 1, stderr: /requires a parent/ })
})

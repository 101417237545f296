import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Site } from '../delivery/setup.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { portOf } from '../tls/https.ts'
import { counts } from './pages.ts'

const config = 'acme/production/config'
const site = await Site.start(t)

// The tests mostly wait.
t.jobs = 3

/** Returns the address of a program that fails its probe. */
async function serve (t: Test): Promise<string> {
  const page = 'http_requests_total{code="500",path="/shop"} 4\nhttp_requests_total{code="503",path="/up"} 9\n'
  const server = createServer(({ url }, response) => response.writeHead(url === '/up' ? 503 : 200).end(page))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { server.close() })
  return `127.0.0.1:${portOf(server)}`
}

for (const [name, ...rest] of [['run', '--', 'sleep', '600'], ['sync', join(site.folder, 'app.json')]] as const) {
  t.test(`${name} reports the requests of a program that is not ready, without those of its probe`, async (t) => {
    const address = await serve(t)
    const urls = ['--ready', `http://${address}/up`, '--metrics-url', `http://ann:secret@${address}/metrics`]
    const command = site.start([name, config, '--name', name, ...urls, ...rest])
    const find = async () => (await site.consumers()).find((consumer) => consumer.name === name)
    await waitFor(async () => (await find())?.requests !== undefined, 'a report with requests')
    matches(t, await find(), { requests: counts(4, 4), readiness: { state: 'starting' } })
    command.child.kill('SIGTERM')
    const { stderr } = await command.ended
    t.match(stderr, `changewell: counting requests with http_requests_total from http://${address}/metrics.`)
    t.notMatch(stderr, 'secret')
  })
}

t.test('rejects a URL without HTTP, and does not print it', async (t) => {
  const stderr = 'changewell: --metrics-url needs a URL such as http://127.0.0.1:8080/metrics.\n'
  matches(t, await site.run(['run', config, '--metrics-url', 'ann:secret@localhost:8080', '--', 'true']), { code: 2, stderr })
})

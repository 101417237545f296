import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { brokenProvider } from './broken.ts'
import { logLine } from './cluster-state.ts'
import { matches } from '../support/matches.ts'
import { spawnNode, startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

test('calls publish() again after any error, and keeps running', async (t) => {
  const node = await startNodeProcess(t, {
    CHANGEWELL_DISCOVERY: brokenProvider(t, `
      publish () {
        const failures = [Object.assign(new Error('the token is wrong'), { code: 'DISCOVERY_SETTINGS' }), undefined, 'no', null]
        context.attempts = (context.attempts ?? 0) + 1
        if (context.attempts <= failures.length) throw failures[context.attempts - 1]
        context.logger.info({}, 'published this node')
      }`),
  })
  await logLine(node, /the token is wrong.*failed to publish this node/)
  await logLine(node, /discovery provider broken failed in publish: undefined.*failed to publish this node/)
  await logLine(node, /'no'.*failed to publish this node/)
  await logLine(node, /published this node/)
  t.equal((await fetch(`${node.url}/readyz`)).status, 200)
})

test('waits and reports the reason when a provider returns invalid results', async (t) => {
  for (const [methods, words] of [
    ["claim: async () => ({ forms: 'no' })", /broken returned \{ forms: 'no' \} from claim, expected \{ forms: true \}/],
    ["claim: async () => ({ forms: false, clusterId: null, reason: 'it joins' }), candidates: async () => null",
      /broken returned null from candidates, expected a list/],
  ] as const) {
    const node = await startNodeProcess(t, { CHANGEWELL_DISCOVERY: brokenProvider(t, methods) })
    await logLine(node, words)
    const response = await fetch(`${node.url}/readyz`)
    t.equal(response.status, 503)
    matches(t, await response.json(), { detail: words })
    await node.kill('SIGTERM')
  }
  const node = await startNodeProcess(t, { CHANGEWELL_DISCOVERY: brokenProvider(t, 'advertise: async () => {}') })
  await logLine(node, /broken returned undefined from advertise, expected \{ peerAddress, apiAddress, reason \}/)
})

test('refuses to start when the provider cannot be opened', async (t) => {
  for (const [result, message] of [
    ['undefined', 'returned undefined from open, expected an object with the method candidates'],
    ["Promise.reject(new Error('no such directory'))", 'failed in open: no such directory'],
  ] as const) {
    const path = join(tempDir(t), 'mine.mjs')
    writeFileSync(path, `export default async () => ${result}`)
    const node = spawnNode(t, { CHANGEWELL_DISCOVERY: path })
    matches(t, await node.ended, { code: 1 })
    t.match(node.lines.join('\n'), `changewell: discovery provider ${path} (CHANGEWELL_DISCOVERY) ${message}`)
  }
})

test('stops even if publish() and close() of the provider never return', async (t) => {
  const node = await startNodeProcess(t, {
    CHANGEWELL_DISCOVERY: brokenProvider(t, 'publish: () => new Promise(() => {}), close: () => new Promise(() => {})'),
  })
  await waitFor(async () => (await fetch(`${node.url}/readyz`)).status === 200, 'the node to be ready')
  node.child.kill('SIGTERM')
  t.strictSame(await node.ended, { code: 0, signal: null })
  t.match(node.lines.join('\n'), /discovery provider broken failed in close: timeout after/)
})

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { runInPage } from '../support/browser.ts'
import { freePort } from '../support/free-port.ts'
import { keysPath, startNode, startNodeWithCollection } from '../support/node.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { blocksOf } from './code.ts'

test('the EventSource example reconnects without lost or repeated changes', { skip: without('chromium') }, async (t) => {
  const page = await readFile(join(project, 'docs/concepts/feeds.md'), 'utf8')
  const [, example = ''] = /```js\n(.*?)```/s.exec(page)!
  const port = await freePort()
  const node = await startNode(t, {
    ...files(t, { tokens: ['ann'] }).config, allowedOrigins: `http://console.example.localhost:${port}`,
  })
  await node.post('/changes', { data: 'before' }, bearer('ann'))
  const printed = runInPage(t, {
    host: 'console.example.localhost',
    port,
    nodeUrl: node.url,
    script: `
      sessionStorage.setItem('token', '${tokenOf('ann')}')
      const printed = []
      console.log = ({ data }) => printed.push(data)
      ${example.replace('https://config.example.com', `http://config.example.localhost:${node.port}`)}
      while (printed.at(-1) !== 'last') await new Promise((resolve) => setTimeout(resolve, 50))
      return printed`,
  })
  const { feed } = node.app
  await waitFor(() => feed.streams === 1, 'the first stream')
  await node.post('/changes', { data: 'during' }, bearer('ann'))
  node.app.server.closeAllConnections()
  await waitFor(() => feed.streams === 0, 'the end of the first stream')
  await node.post('/changes', { data: 'between' }, bearer('ann'))
  await waitFor(() => feed.streams === 1, 'the second stream')
  await node.post('/changes', { data: 'last' }, bearer('ann'))
  t.strictSame(await printed, ['before', 'during', 'between', 'last'])
})

test('the WebSocket example follows and reports, but only from an allowed origin', { skip: without('chromium') }, async (t) => {
  const [, example] = await blocksOf('docs/concepts/feeds.md', 'js')
  const port = await freePort()
  const node = await startNodeWithCollection(t, { allowedOrigins: `http://console.example.localhost:${port}` })
  const url = `http://config.example.localhost:${node.port}`
  const followed = runInPage(t, {
    host: 'console.example.localhost',
    port,
    nodeUrl: node.url,
    script: `${example}
      const values = []
      const refusal = await follow('${url}', 'never', null).catch(({ message }) => message)
      return [await follow('${url}', 2, (changes) => values.push(...changes.map(({ data }) => data))), values, refusal]`,
  })
  await waitFor(() => node.app.feed.webSockets === 1, 'the WebSocket', 60)
  await node.put(`${keysPath}/colour`, { data: 'grün' })
  const listed = async () => (await node.get('/tenants/acme/consumers')).body.consumers
  await waitFor(async () => (await listed())[0]?.revision === 3, 'the confirmation')
  const foreign = await runInPage(t, {
    host: 'shop.example.localhost',
    port: await freePort(),
    nodeUrl: node.url,
    script: `const socket = new WebSocket('${url.replace('http', 'ws')}/changes')
      return await new Promise((resolve) => { socket.onopen = socket.onerror = ({ type }) => resolve(type) })`,
  })
  t.equal(foreign, 'error')
  node.app.server.closeAllConnections()
  const [since, values, refusal] = await followed as [number, string[], string]
  t.strictSame([since, values], [3, ['grün']])
  t.match(refusal, /since must be a revision/)
})

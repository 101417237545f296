import { symlinkSync, writeFileSync } from 'node:fs'
import { Agent, request, type IncomingHttpHeaders } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import pino from 'pino'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import type { Plugin } from '../../plugins/extensions/interface.ts'
import { blocksOf } from '../docs/code.ts'
import { buildNode, TestNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Starts a node with plugins, and with the collection of `keysPath`. */
export async function startWith (t: Test, plugins: Plugin[], config: Partial<Config> = {}) {
  const logs: any[] = []
  const app = await buildNode(t, config, pino({}, { write: (line) => logs.push(JSON.parse(line)) }), plugins)
  await app.listen({ host: '127.0.0.1', port: 0 })
  const node = new TestNode(app)
  await node.post('/tenants', { name: 'acme' })
  await node.post('/tenants/acme/collections', { name: 'settings' })
  return { node, logs }
}

/** The bundler of the tests can rename a function. */
export function named (name: string, plugin: Plugin): Plugin {
  return Object.defineProperty(plugin, 'name', { value: name })
}

/** The `env` of an embedded node. */
export function envOf (t: Test, more: Record<string, string> = {}) {
  return {
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_DATA_DIR: tempDir(t),
    CHANGEWELL_LOG_LEVEL: 'silent',
    CHANGEWELL_LOG_SEGMENT_BYTES: String(1024 * 1024),
    ...more,
  }
}

/** Returns the examples of the manual by the file name in their first line. */
export async function examples (): Promise<Record<string, string>> {
  const pages = ['docs/start/plugins.md', 'docs/reference/plugins.md', 'docs/operating/discovery.md']
  const blocks = (await Promise.all(pages.map((page) => blocksOf(page, 'js')))).flat()
  return Object.fromEntries(blocks.map((code) => [/[\w.-]+/.exec(code)![0], code]))
}

/** Writes an example to a folder with the packages of `home`. Returns its path. */
export async function example (t: Test, name: string, home = project): Promise<string> {
  const folder = tempDir(t)
  symlinkSync(join(home, 'node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, name), (await examples())[name]!)
  return join(folder, name)
}

/** Returns a function that sends requests on one connection, so that they qualify for the fast path. */
export function connectionTo (t: Test, url: string, headers: Record<string, string> = {}) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  return (path: string, method = 'GET', body?: string, type = 'application/json') => (
    new Promise<{ status: number, headers: IncomingHttpHeaders, text: string }>((resolve, reject) => {
      request(url + path, { agent, method, headers: { ...headers, ...body && { 'content-type': type } } }, async (response) => {
        resolve({ status: response.statusCode!, headers: response.headers, text: await text(response) })
      }).on('error', reject).end(body)
    }))
}

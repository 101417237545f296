import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import fp from 'fastify-plugin'
import { test, type Test } from 'tap'
import { startNode } from '../../app/start-node.ts'
import type { Plugin } from '../../plugins/extensions/interface.ts'
import { start } from '../app/command.ts'
import { program } from '../support/build.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { envOf } from './support.ts'

function serve (t: Test, plugins: string, files: Record<string, string>) {
  const cwd = tempDir(t)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  const settings = { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_PLUGINS: plugins }
  return { cwd, ...start(t, ['serve'], settings, { program: [process.execPath, program()], cwd }) }
}

test('loads paths, CommonJS and the packages of the working directory', async (t) => {
  const { waitForOutput } = serve(t, './a b#.mjs, @example/audit,\n./compiled/index.cjs,', {
    'a b#.mjs': '\ufeffexport default async () => {}\r\n',
    'node_modules/@example/audit/package.json': '{"exports":{"import":"./main.mjs"}}',
    'node_modules/@example/audit/main.mjs': 'export default (app, options, done) => done()',
    'compiled/index.cjs': 'exports.default = async () => {}',
  })
  const log = await waitForOutput(/node started/)
  t.strictSame([...log.matchAll(/"plugin":"(.*?)"/g)].map(([, name]) => name), ['a b#', '@example/audit', 'compiled'])
})

test('exits with one line about a faulty module, before it creates any data', async (t) => {
  const files = {
    'named.mjs': 'export const owner = 1',
    'needs.mjs': 'import "left-out"',
    'good.mjs': 'export default () => {}',
    'syntax.mjs': 'const a = {;',
    'typo.mjs': '\nunknown()',
  }
  const cases = {
    './missing.mjs': /^changewell: plugin \.\/missing.mjs cannot be loaded: there is no file \S+missing.mjs\. .*\n$/,
    'good.mjs': /^changewell: plugin good.mjs cannot be loaded: no such package .* start a path with \.\/.*\n$/,
    './needs.mjs': /^changewell: plugin \.\/needs.mjs cannot be loaded: Cannot find package 'left-out'.*\n$/,
    './named.mjs': /^changewell: plugin \.\/named.mjs has no function as its default export.*\n$/,
    './syntax.mjs': /To see the line, run: node --import \.\/syntax.mjs --eval 0\n$/,
    './typo.mjs': /unknown is not defined, at .*typo.mjs:2:1\n$/,
    './': /there is no file .* name a file with its extension\.\n$/,
    './good.mjs,./good.mjs': /^changewell: plugin good is listed twice.*\n$/,
  }
  for (const [plugins, stderr] of Object.entries(cases)) {
    const { cwd, ended } = serve(t, plugins, files)
    matches(t, await ended, { code: 1, stderr })
    t.notOk(existsSync(join(cwd, 'data')))
  }
})

test('names the plugin that stops the start, and releases the data directory', async (t) => {
  const env = envOf(t, { CHANGEWELL_PEER_PORT: String(await freePort()) })
  const route = (url: string, options = {}): Plugin => async (app) => { app.get(url, options, async () => 1) }
  const fail = async () => { throw new Error('no licence') }
  const cases: Array<[Plugin, string]> = [
    [fail, 'failed to start: no licence'],
    [async (app) => { app.register(async () => await fail()) }, 'failed to start: no licence'],
    [async (app) => { app.addHook('onReady', fail) }, 'failed in onReady: no licence'],
    [(() => fail) as never, 'Export the plugin, not its factory.'],
    [async (app) => { app.server.on('upgrade', () => {}) }, 'would break the WebSockets'],
    [route('/changes'), 'cannot add the route GET /changes, because the node has the route /changes.'],
    [route('/tenants/:id'), 'has the route /tenants/:tenant.'],
    [route('/tenants/acme/*'), 'cannot add the route GET /tenants/acme/*'],
    [route('/v1/kv/mine'), 'has the route /v1/kv/*.'],
    [route('/first'), "already declared for route '/first'"],
    [route('/a', { config: { role: 'reader' } }), 'replace the role reader'],
    [route('/a', { config: { role: 'read' } }), 'has no :tenant parameter'],
    [route('/a', { schema: { querystring: { type: 'text' } } }), 'Failed building the validation schema'],
    [async (app) => { app.decorate('raft', {} as never) }, "'raft' has already been added"],
    [async (app) => { app.decorate('listeners', {} as never) }, 'adds the decorator "listeners"'],
    [async (app) => { await app.changewell.call('GET', '/tenants') }, 'not available before the node listens'],
  ]
  for (const [plugin, text] of cases) {
    const error = await startNode({ env, plugins: [route('/first'), fp(plugin, { name: 'faulty' })] }).catch((error) => error)
    matches(t, [error.message, error.message], [/^plugin faulty /, containing(text)])
  }
  await (await startNode({ env, plugins: [route('/:any/report'), route('/*')] })).close()
})

test('closes although a plugin fails to close, and can close twice', async (t) => {
  const env = envOf(t)
  const fail = async () => { throw new Error('stuck') }
  const node = await startNode({ env, plugins: [fp(async (app) => { app.addHook('preClose', fail).addHook('onClose', fail) })] })
  await Promise.all([node.close(), node.close()])
  await t.rejects(fetch(node.url), /fetch failed/)
  await (await startNode({ env })).close()
})

test('explains a wrong setting, a used port and a used data directory', async (t) => {
  const env = envOf(t)
  const node = await startNode({ env })
  t.teardown(node.close)
  await t.rejects(startNode({ env: { CHANGEWELL_PROT: '1' } }), /Did you mean CHANGEWELL_PORT/)
  await t.rejects(startNode({ env }), { code: 'DATA_DIR_LOCKED' })
  const { port } = new URL(node.url)
  await t.rejects(startNode({ env: envOf(t, { CHANGEWELL_PORT: port }) }), /already in use.*CHANGEWELL_PORT/)
  t.equal((await fetch(`${node.url}/changes`)).status, 200)
})

test('closes a node that never joins, and then rejects the wait for it', async (t) => {
  const node = await startNode({ env: envOf(t, { CHANGEWELL_JOIN: `127.0.0.1:${await freePort()}` }) })
  await Promise.all([t.rejects(node.ready(), /closed before it was ready/), node.close()])
})

/* Follows docs/start/plugins.md in a folder outside the checkout, with the packed program. */
import { execFile } from 'node:child_process'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { start } from '../app/command.ts'
import { freshClone, npm } from '../app/installation.ts'
import { blocksOf, codeOf } from '../docs/code.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { npmEnvironment } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { environmentOf } from '../tls/environment.ts'
import { envOf, examples } from './support.ts'

const page = 'docs/start/plugins.md'
const [clone, cwd, files] = [freshClone(t), tempDir(t), await examples()]

async function shell (command: string, more = {}): Promise<string> {
  const env = { ...npmEnvironment, npm_config_prefer_offline: 'true', npm_config_audit: 'false', ...more }
  const { stdout } = await promisify(execFile)('sh', ['-ec', command], { cwd, env, timeout: 240_000 })
    .catch((error) => { throw new Error(`${error.message}${error.stdout}`) })
  return stdout
}

await npm(clone, 'install')
await npm(clone, 'pack', '--pack-destination', cwd)
await shell([...await blocksOf(page, 'sh'), 'npm install --save-dev typescript@5 @types/node@20'].join('\n'))
for (const name of ['owner.mjs', 'owner.test.mjs', 'limits.mjs']) writeFileSync(join(cwd, name), files[name]!)

t.test('runs the commands and the test of the manual', async (t) => {
  const settings = { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_PLUGINS: './limits.mjs,./owner.mjs' }
  const { waitForOutput } = start(t, ['serve'], settings, { program: [join(cwd, 'node_modules/.bin/changewell')], cwd })
  const url = /"url":"([^"]+)"/.exec(await waitForOutput(/node started.*\n/))![1]!
  for (const step of (await codeOf(page, 'console')).split('$ ').slice(1)) {
    const [command, expected] = step.split('\n') as [string, string]
    const output = await shell(`${command.replace('localhost:9000', `-s ${url}`)} 2>&1 || true`, { CHANGEWELL_URL: url })
    t.ok(output.startsWith(expected.replace(' ...', '') || 'Created'), output)
  }
  t.match(await shell('node --test --test-reporter=tap'), '# pass 1\n')
})

t.test('compiles a plugin and the recorded interface in strict mode, and tests them', async (t) => {
  const owner = files['owner.mjs']!.replace('export default async function', 'const owner: Plugin = async function')
  writeFileSync(join(cwd, 'owner.mts'), `import type { Plugin } from 'changewell/plugin'\n${owner}export default owner\n`)
  copyFileSync(join(cwd, 'owner.test.mjs'), join(cwd, 'owner.test.mts'))
  writeFileSync(join(cwd, 'recorded.mts'), readFileSync(join(project, 'test/compatibility/interface-0.6.0.ts'), 'utf8')
    .replace('../../app/start-node.ts', 'changewell/server').replace('../../plugins/extensions/interface.ts', 'changewell/plugin'))
  const compile = 'npx tsc --strict --module nodenext --types node --outDir built'
  t.match(await shell(`${compile} *.mts && node --test --test-reporter=tap built/owner.test.mjs`), '# pass 1\n')
  writeFileSync(join(cwd, 'private.mts'), "import type { Plugin } from 'changewell/plugin'\nexport const p: Plugin = async (app) => { app.raft }")
  await t.rejects(shell(`${compile} private.mts`), /Property 'raft' does not exist/)
})

t.test('runs three nodes with mutual TLS in a process that then ends by itself', async (t) => {
  const [ca, peersCa] = [authority(), authority('Peers')]
  const envs = [1, 2, 3].map(() => {
    const folder = new PemFolder(t)
    const tls = { ...folder.peers(leaf(peersCa), [peersCa]), ...folder.server(leaf(ca)), ...folder.clients([ca], 'required') }
    return { ...envOf(t), ...environmentOf(tls) }
  })
  copyFileSync(join(project, 'test/extensions/three-nodes.mjs'), join(cwd, 'three-nodes.mjs'))
  const output = await shell('exec node three-nodes.mjs "$ENVS" 2>&1', { ENVS: JSON.stringify(envs), CHANGEWELL_PLUGINS: './not-read.mjs' })
  t.strictSame(JSON.parse(output), { data: 5, members: 3, timers: 0 })
})

t.test('installs the packages of the image without Changewell', async (t) => {
  const [, copied, command] = /^COPY \S+ (.*) \/plugins\/\nRUN (.*)$/m.exec(await codeOf(page, 'dockerfile'))!
  const image = tempDir(t)
  await shell(`cp ${copied} ${image}; ${command!.replaceAll('/tmp/npm', `${image}/cache`).replace('/plugins', image)}; node limits.mjs`)
  t.notMatch(await shell(`ls ${image}/node_modules`), 'changewell')
})

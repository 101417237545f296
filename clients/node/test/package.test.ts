import { execFile } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { buildSync } from 'esbuild'
import t from 'tap'
import { commonJsTools } from '../../../test/prepare/npm.ts'
import { matches } from '../../../test/support/matches.ts'
import { startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'

const run = promisify(execFile)
const folder = join(project, 'clients/node')

const typedProgram = `
import { openReplica } from '@changewell/client'
interface Setting { owner: string }
const acme = await openReplica({ url: 'http://localhost:9000', tenant: 'acme' })
const settings = acme.collection<Setting>('settings')
export const map: ReadonlyMap<string, Setting> = settings
export const owners: string[] = settings.index(({ owner }) => owner).keys()
for await (const { changes } of acme.changes<Setting>()) changes[0]?.value?.owner.trim()
acme.on('status', ({ state }) => state === 'stale')
// @ts-expect-error The map is read-only.
settings.set('eu', { owner: 'ann' })
// @ts-expect-error The value can be missing.
settings.get('eu').owner
`

/** TypeScript compiles this program to CommonJS. */
const commonProgram = `
import { ChangewellError, Client, openReplica, type Replica } from '@changewell/client'
import plugin from '@changewell/client/fastify'
import Fastify from 'fastify'
export async function main (url: string): Promise<unknown[]> {
  const acme: Replica = await openReplica({ url, tenant: 'acme', folder: 'data/common', waitForCurrentMs: 60000 })
  await acme.reached((await acme.put('settings', 'common', { list: [1] })).revision)
  await acme.close()
  const app = Fastify()
  await app.register(plugin, { url, tenant: 'acme' })
  const replica: Replica = app.replica
  await app.close()
  const error = await new Client({ url, tenant: 'acme' }).delete('settings', 'missing').catch((error: unknown) => error)
  // @ts-expect-error The tenant is required.
  const invalid = () => openReplica({ url })
  return [replica.collection('settings').get('common'), error instanceof ChangewellError && error.code]
}
`
const commonResult = '[{"list":[1]},"KEY_NOT_FOUND"]'

const directory = tempDir(t)
const write = (name: string, text: string): void => writeFileSync(join(directory, name), text)
const node = (...args: string[]) => run(process.execPath, args, { cwd: directory, env: {} })

/** Returns the errors. */
async function compile (compiler: string, ...args: string[]): Promise<string> {
  const types = ['--types', 'node', '--typeRoots', join(project, 'node_modules/@types')]
  const options = ['--strict', '--target', 'es2022', '--esModuleInterop', '--skipLibCheck', ...types]
  return await node(compiler, ...options, ...args).then(() => '', ({ message, stdout }) => message + stdout)
}

const { stdout } = await run('npm', ['pack', '--json', '--pack-destination', directory, './clients/node'], { cwd: project })
const [{ filename, size, files, version }] = JSON.parse(stdout.slice(stdout.indexOf('[\n')))
write('package.json', '{}')
await run('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', '--offline', `./${filename}`], { cwd: directory })
const skip = commonJsTools.missing
symlinkSync(join(project, 'node_modules/fastify'), join(directory, 'node_modules/fastify'))
const { url } = await startNodeWithCollection(t)

t.test('the package has the version of the server, and the name that the pages use', async (t) => {
  t.equal(version, JSON.parse(readFileSync(join(project, 'package.json'), 'utf8')).version)
  t.ok(size < 100_000, `${size} bytes`)
  const paths = files.map(({ path }: { path: string }) => path)
  for (const path of ['README.md', 'LICENSE', 'dist/index.js', 'dist/index.d.ts', 'dist/fastify.d.ts']) t.ok(paths.includes(path), path)
  for (const page of ['clients/node/README.md', 'docs/start/node.md']) {
    t.match(readFileSync(join(project, page), 'utf8'), new RegExp(`npm pack ./clients/node\n.*npm install ./${filename}\n`, 's'), page)
  }
})

t.test('runs the first program of the README, also in a bundle', async (t) => {
  const [, program = '', output] = /```js\n(.*?)```\n\n```\n(.*?)```/s.exec(readFileSync(join(folder, 'README.md'), 'utf8')) ?? []
  for (const name of ['start.mjs', 'bundle.mjs']) {
    write('start.mjs', program)
    buildSync({ absWorkingDir: directory, entryPoints: ['start.mjs'], outfile: 'bundle.mjs', bundle: true, format: 'esm', platform: 'node' })
    const env = { CHANGEWELL_URL: url, CHANGEWELL_CACHE: `data/${name}` }
    t.strictSame({ ...await run(process.execPath, [name], { cwd: directory, env }) }, { stdout: output, stderr: '' }, name)
  }
})

t.test('has the same classes and types for import and require', async (t) => {
  write('both.cjs', `import('@changewell/client').then(({ ChangewellError }) => {
    console.log(ChangewellError === require('@changewell/client').ChangewellError)
  })`)
  t.equal((await node('both.cjs')).stdout, 'true\n')
  write('typed.mts', `${typedProgram}
    import plugin from '@changewell/client/fastify'
    import Fastify from 'fastify'
    import { close } from './close.cjs'
    await close(Fastify().register(plugin, { url: 'http://localhost:9000', tenant: 'acme' }).replica)`)
  write('close.cts', "import type { Replica } from '@changewell/client'\nexport const close = (replica: Replica) => replica.close()")
  const compiler = join(project, 'node_modules/@typescript/native/bin/tsc')
  t.equal(await compile(compiler, '--noEmit', '--module', 'nodenext', 'typed.mts'), '')
})

for (const module of ['commonjs', 'node16']) {
  t.test(`works in TypeScript with module ${module}`, { skip }, async (t) => {
    write('common.ts', commonProgram)
    t.equal(await compile(commonJsTools.path('node_modules/typescript/bin/tsc'), '--module', module, '--outDir', module, 'common.ts'), '')
    const { stdout } = await node('--eval', `require('./${module}/common.js').main('${url}').then(JSON.stringify).then(console.log)`)
    t.equal(stdout, `${commonResult}\n`)
  })
}

t.test('works in Jest without a configuration', { skip }, async (t) => {
  write('client.test.js', `
    const { ChangewellError, openReplica } = require('@changewell/client')
    test('reads its own write', async () => {
      expect(typeof require('@changewell/client/fastify').default).toBe('function')
      const acme = await openReplica({ url: '${url}', tenant: 'acme', folder: 'data/jest' })
      await acme.reached((await acme.put('settings', 'jest', { list: [1] })).revision)
      expect(acme.collection('settings').get('jest')).toEqual({ list: [1] })
      await expect(acme.delete('settings', 'missing')).rejects.toBeInstanceOf(ChangewellError)
      await acme.close()
      expect(acme.status.storageProblem).toBe(null)
    }, 120000)`)
  const { stdout } = await node(commonJsTools.path('node_modules/jest/bin/jest.js'), '--json', '--no-watchman', '--cacheDirectory', 'cache')
  matches(t, JSON.parse(stdout), { success: true, numPassedTests: 1 })
})

import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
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

t.test('the published package runs the first program of the README, and has types', async (t) => {
  const directory = tempDir(t)
  const { stdout } = await run('npm', ['pack', '--json', '--pack-destination', directory], { cwd: folder })
  const [{ filename, size, files, version }] = JSON.parse(stdout.slice(stdout.indexOf('[\n')))
  t.equal(version, JSON.parse(readFileSync(join(project, 'package.json'), 'utf8')).version, 'has the version of the server')
  t.ok(size < 100_000, `${size} bytes`)
  const paths = files.map(({ path }: { path: string }) => path)
  for (const path of ['README.md', 'LICENSE', 'dist/index.js', 'dist/index.d.ts', 'dist/fastify.d.ts']) t.ok(paths.includes(path), path)

  const installed = join(directory, 'node_modules/@changewell/client')
  mkdirSync(installed, { recursive: true })
  await run('tar', ['-xf', join(directory, filename), '-C', installed, '--strip-components=1'])
  const [, program = '', output] = /```js\n(.*?)```\n\n```\n(.*?)```/s.exec(readFileSync(join(folder, 'README.md'), 'utf8')) ?? []
  const { url } = await startNodeWithCollection(t)
  writeFileSync(join(directory, 'start.mjs'), program.replace('http://localhost:9000', url))
  const result = await run(process.execPath, ['start.mjs'], { cwd: directory, env: {} })
  t.equal(result.stdout, output)
  t.equal(result.stderr, '')

  writeFileSync(join(directory, 'typed.mts'), typedProgram)
  const types = await run(process.execPath, [
    join(project, 'node_modules/@typescript/native/bin/tsc'), '--noEmit', '--strict', '--target', 'es2023', '--module', 'nodenext',
    '--types', 'node', '--typeRoots', join(project, 'node_modules/@types'), '--skipLibCheck', 'typed.mts',
  ], { cwd: directory }).catch((error) => error)
  t.equal(types.stdout, '')
})

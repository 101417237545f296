import { execFile, execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { documentedProvider } from '../discovery/documented.ts'
import { linksOf, readPages } from '../docs/pages.ts'
import { matches } from '../support/matches.ts'
import { npmEnvironment, omitTestTools } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { start } from './command.ts'

// Each test downloads the dependencies and compiles the program, so the tests run at the same time.
t.jobs = 3

t.test('installs the command globally from a Git URL', async (t) => {
  const prefix = tempDir(t)
  await npm(tempDir(t), 'install', '--global', '--prefix', prefix, `git+file://${freshClone(t)}`)
  await checkNode(t, join(prefix, 'bin/changewell'))
})

t.test('installs the package in a project from a Git URL', async (t) => {
  const home = tempDir(t)
  const modules = join(home, 'node_modules')
  writeFileSync(join(home, 'package.json'), '{}')
  await npm(home, 'install', `git+file://${freshClone(t, { hasTestTools: true })}`)
  await checkNode(t, join(modules, '.bin/changewell'))

  const demo = start(t, ['--limit', '200', '--dist', join(modules, 'changewell/dist')], {}, {
    program: [process.execPath, '--import=tsx', join(project, 'bench/demo/index.ts')], cwd: project,
  })
  const result = await demo.ended
  t.equal(result.code, 0, result.stderr)
  t.match(result.stdout, /retry +a batch sent twice with the same Idempotency-Key was written once\n/)
  t.match(result.stdout, /feed +\d+ changes in order over 2 connections .*, none missing or repeated\n/)
  t.match(result.stdout, /compared +\d+ keys in \d+ collections, .*: the replica equals the database\n/)

  // Installs a discovery provider next to the package.
  const provider = join(modules, 'changewell-shared-folder')
  mkdirSync(provider)
  writeFileSync(join(provider, 'package.json'), '{"name":"changewell-shared-folder","type":"module","exports":"./index.js"}')
  writeFileSync(join(provider, 'index.js'), documentedProvider())
  const nodes = tempDir(t)
  const other = start(t, ['serve'], {
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_DISCOVERY: 'changewell-shared-folder',
    CHANGEWELL_DISCOVERY_OPTIONS: JSON.stringify({ folder: nodes }),
  }, { program: [process.execPath, join(modules, '.bin/changewell')], cwd: tempDir(t) })
  await other.waitForOutput(/node started/)
  await waitFor(() => readdirSync(nodes).includes('cluster'), 'the cluster to be created')
  other.child.kill('SIGTERM')
  t.equal((await other.ended).code, 0)
  const contract = "import('changewell/discovery-contract').then((it) => process.stdout.write(typeof it.discoveryContract))"
  t.equal(execFileSync(process.execPath, ['-e', contract], { cwd: home, encoding: 'utf8' }), 'function')
})

t.test('packs a fresh clone, and installs the file without scripts', async (t) => {
  const [clone, prefix] = [freshClone(t), tempDir(t)]
  const file = (await npm(clone, 'pack', '--silent')).trim()
  await npm(clone, 'install', '--global', '--prefix', prefix, '--ignore-scripts', file)
  rmSync(clone, { recursive: true })
  await checkNode(t, join(prefix, 'bin/changewell'))

  const files = new Set(readdirSync(join(prefix, 'lib/node_modules/changewell'), { recursive: true, encoding: 'utf8' }))
  const missing = (await readPages()).filter(({ path }) => files.has(path)).flatMap((page) => (
    linksOf(page).filter(({ target }) => !files.has(target.replace(/\/$/, ''))).map(({ target }) => `${page.path}: ${target}`)))
  t.strictSame(missing, [], 'contains every file that its pages link to')
  t.notOk(files.has('node_modules/esbuild'), 'has no development dependencies')
  t.strictSame([...files].filter((path) => /rocksdb-native\.(bare|node)$/.test(path)).sort(),
    ['darwin-arm64', 'darwin-x64', 'linux-arm64', 'linux-x64', 'win32-arm64', 'win32-x64']
      .map((platform) => `node_modules/rocksdb-native/prebuilds/${platform}/rocksdb-native.node`),
    'contains RocksDB for the supported systems only')
})

t.test('leaves a checkout unchanged after npm ci without development dependencies', async (t) => {
  const clone = freshClone(t, { hasTestTools: true })
  // A dry run installs nothing, but runs the scripts of the project.
  await npm(clone, 'ci', '--omit=dev', '--dry-run')
  t.notOk(existsSync(join(clone, 'dist')))
})

/** Creates a Git repository with the current files of the project. */
function freshClone (t: Test, { hasTestTools = false } = {}): string {
  const clone = tempDir(t)
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: project, encoding: 'utf8' })
  for (const path of listed.split('\0')) {
    if (path !== '' && existsSync(join(project, path))) cpSync(join(project, path), join(clone, path))
  }
  if (!hasTestTools) omitTestTools(clone)
  for (const command of ['init', 'add --all --force', '-c user.name=test -c user.email=test@example.org commit --message=test']) {
    execFileSync('git', command.split(' '), { cwd: clone, stdio: 'pipe' })
  }
  return clone
}

/** Returns the output. The npm cache contains most packages, because the project uses them too. */
async function npm (cwd: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)('npm', [...args, '--prefer-offline', '--no-audit'], { cwd, env: npmEnvironment })).stdout
}

/** Runs a node with an installed command, in an empty directory. */
async function checkNode (t: Test, command: string): Promise<void> {
  const cwd = tempDir(t)
  const { child, waitForOutput, ended } = start(t, ['serve'], { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }, { program: [command], cwd })
  const url = /"url":"([^"]+)"/.exec(await waitForOutput(/node started.*\n/))![1]!
  matches(t, await start(t, ['tenants', 'create', 'acme', '--url', url], {}, { program: [command], cwd }).ended, { code: 0, stdout: /^revision 1\n$/ })
  const page = async (path: string): Promise<string> => (await fetch(`${url}/${path}`, { headers: { accept: 'text/html' } })).text()
  const [script] = /console\/main-\w+\.js/.exec(await page(''))!
  t.equal((await fetch(`${url}/${script}`)).status, 200, 'serves the console')
  t.match(await page('docs/operating/running-a-node'), /Supported systems/)
  t.match(await page('documentation'), /<title>/)
  t.strictSame(readdirSync(cwd), ['data'])
  child.kill('SIGTERM')
  t.equal((await ended).code, 0)
}

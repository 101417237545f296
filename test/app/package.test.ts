/* Releases a fresh clone, and installs each artifact. `git-install.ts` tests the other ways to install. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { versionChanges } from '../../tools/release/version-changes.ts'
import { documentedProvider } from '../discovery/documented.ts'
import { linksOf, readPages } from '../docs/pages.ts'
import { checkArtifacts } from '../release/artifacts.ts'
import { cloneForRelease, release, version, withoutReleaseTools as skip } from '../release/release.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { start } from './command.ts'
import { startDemo } from './demo.ts'
import { checkNode, freshClone, npm } from './installation.ts'

const [clone, prefix, gitServer, folder] = [cloneForRelease(t), tempDir(t), tempDir(t), join(tempDir(t), 'artifacts')]
const [modules, command] = [join(prefix, 'lib/node_modules'), join(prefix, 'bin/changewell')]
const git = (...args: string[]): string => execFileSync('git', args, { cwd: clone, encoding: 'utf8', stdio: 'pipe' })

t.test('changes nothing if a build fails', { skip }, async (t) => {
  const before = git('status', '--short', '--ignored')
  await t.rejects(release(t, clone, folder, ['--offline', `-Dmaven.repo.local=${tempDir(t)}`]), /"mvn .*" failed/)
  t.equal(git('status', '--short', '--ignored'), before)
  t.notOk(existsSync(folder))
})

t.test('changes only the version and the date of the release in the checkout', { skip }, async (t) => {
  const untracked = git('ls-files', '--others')
  await release(t, clone, folder)
  t.equal(versionChanges(clone, version).size, 0)
  t.strictSame(git('diff').split('\n').filter((line) => /^\+(?!\+\+)/.test(line) && !line.includes(version)), [])
  t.notMatch(git('diff', 'package.json'), 'git.example.com')
  t.match(readFileSync(join(clone, 'CHANGELOG.md'), 'utf8'), `\n## [${version}] - 2`)
  t.equal(git('ls-files', '--others'), untracked)
})

t.test('installs the npm package without the checkout and without scripts', { skip }, async (t) => {
  git('init', '--bare', join(gitServer, 'changewell.git'))
  git('push', join(gitServer, 'changewell.git'), 'HEAD:refs/heads/main')
  rmSync(clone, { recursive: true })
  await npm(prefix, 'install', '--global', '--prefix', prefix, '--ignore-scripts', join(folder, `changewell-${version}.tgz`))
  t.ok(existsSync(command))
})

t.test('reads a value with each artifact', { skip }, (t) => checkArtifacts(t, { folder, command, gitServer }))

t.test('runs a node with its console and its manual', { skip }, (t) => checkNode(t, command))

t.test('contains the files that users need, and no others', { skip }, async (t) => {
  const files = new Set(readdirSync(join(modules, 'changewell'), { recursive: true, encoding: 'utf8' }))
  const missing = (await readPages()).filter(({ path }) => files.has(path)).flatMap((page) => (
    linksOf(page).filter(({ target }) => !files.has(target.replace(/\/$/, ''))).map(({ target }) => `${page.path}: ${target}`)))
  t.strictSame(missing, [], 'contains every file that its pages link to')
  t.notOk(files.has('node_modules/esbuild'), 'has no development dependencies')
  t.strictSame([...files].filter((path) => /rocksdb-native\.(bare|node)$/.test(path)).sort(),
    ['darwin-arm64', 'darwin-x64', 'linux-arm64', 'linux-x64', 'win32-arm64', 'win32-x64']
      .map((platform) => `node_modules/rocksdb-native/prebuilds/${platform}/rocksdb-native.node`),
    'contains RocksDB for the supported systems only')
  const stats = [...files].map((path) => statSync(join(modules, 'changewell', path))).filter((stat) => stat.isFile())
  const mebibytes = stats.reduce((sum, { size }) => sum + size, 0) / 2 ** 20
  t.ok(mebibytes <= 100, `has ${mebibytes.toFixed(1)} MiB with its dependencies`)
})

t.test('runs changewell demo without a checkout', { skip }, async (t) => {
  const demo = startDemo(t, {}, command)
  await demo.waitForOutput(/Ctrl-C/)
  demo.child.kill('SIGHUP')
  await demo.checkNothingIsLeft()
})

t.test('runs the demo of the feed', { skip }, async (t) => {
  const demo = start(t, ['--limit', '200', '--dist', join(modules, 'changewell/dist')], {}, {
    program: [process.execPath, '--import=tsx', join(project, 'bench/demo/index.ts')], cwd: project,
  })
  const result = await demo.ended
  t.equal(result.code, 0, result.stderr)
  t.match(result.stdout, /retry +a batch sent twice with the same Idempotency-Key was written once\n/)
  t.match(result.stdout, /feed +\d+ changes in order over 2 connections .*, none missing or repeated\n/)
  t.match(result.stdout, /compared +\d+ keys in \d+ collections, .*: the replica equals the database\n/)
})

t.test('loads a discovery provider that is installed next to it', { skip }, async (t) => {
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
  }, { program: [process.execPath, command], cwd: tempDir(t) })
  await other.waitForOutput(/node started/)
  await waitFor(() => readdirSync(nodes).includes('cluster'), 'the cluster to be created')
  other.child.kill('SIGTERM')
  t.equal((await other.ended).code, 0)
  const contract = "import('changewell/discovery-contract').then((it) => process.stdout.write(typeof it.discoveryContract))"
  t.equal(execFileSync(process.execPath, ['-e', contract], { cwd: join(prefix, 'lib'), encoding: 'utf8' }), 'function')
})

t.test('leaves a checkout unchanged after npm ci without development dependencies', { skip }, async (t) => {
  const clone = freshClone(t, { hasTestTools: true })
  // A dry run installs nothing, but runs the scripts of the project.
  await npm(clone, 'ci', '--omit=dev', '--dry-run')
  t.notOk(existsSync(join(clone, 'dist')))
})

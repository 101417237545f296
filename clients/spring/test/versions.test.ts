import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { start, type RunningCommand } from '../../../test/app/command.ts'
import { Site } from '../../../test/delivery/setup.ts'
import { blocksOf, codeOf } from '../../../test/docs/code.ts'
import { springBootJars } from '../../../test/prepare/maven.ts'
import { filesIn } from '../../../test/support/build.ts'
import { matches } from '../../../test/support/matches.ts'
import { javaOptions } from '../../../test/support/maven.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { FaultProxy, hangUp } from '../../contract/fault-proxy.ts'
import { page } from './build.ts'

const skip = without('javac') || springBootJars[3].missing || springBootJars[4].missing

t.test('an application with each kind of property', { skip }, async (t) => {
  const classes = await compile(t)
  t.jobs = 2
  await Promise.all(Object.entries(springBootJars).map(([version, jars]) => {
    const classPath = [classes, join(project, 'clients/spring/src/main/resources'), jars.path('*')].join(delimiter)
    return t.test(`on Spring Boot ${version}`, (t) => check(t, classPath))
  }))
}).catch(t.threw)

/** Compiles for Spring Boot 4, as the build of the artifact does. Returns the folder of the classes. */
async function compile (t: Test): Promise<string> {
  const folder = tempDir(t)
  const examples = [await codeOf(page, 'java'), ...await blocksOf('docs/start/test-your-service.md', 'java')]
  const sources = ['clients/java/src/main/java/io', 'clients/spring/src/main/java'].flatMap(filesIn)
  for (const [at, code] of examples.entries()) {
    sources.push(join(folder, `Example${at}.java`))
    await writeFile(sources.at(-1)!, code)
  }
  const options = [...javaOptions.map((option) => `-J${option}`), '-proc:none', '-parameters', '-d', folder]
  const programs = ['Kinds', 'OffTest', 'Tests'].map((name) => `clients/spring/test/${name}.java`)
  await promisify(execFile)('javac', [...options, '-cp', springBootJars[4].path('*'), ...sources, ...programs], { cwd: project })
  return folder
}

async function check (t: Test, classPath: string): Promise<void> {
  const site = await Site.start(t)
  const proxy = await FaultProxy.open(t, site.node.url)
  const cwd = site.folder
  await writeFile(join(cwd, 'application.properties'), (await codeOf(page, 'properties')).replace('http://localhost:9000', proxy.url))
  await writeFile(join(cwd, 'application-prod.properties'), 'db.routes.fixed=file\nzones=a\nports[0]=1\nports[1]=2\n')
  const java = (args: string[], variables = {}): RunningCommand => start(t, args, { CHANGEWELL_CACHE: 'cache', ...variables },
    { program: ['java', ...javaOptions, '-cp', classPath], cwd })

  let shop: RunningCommand
  async function get (name: string): Promise<string> {
    const pattern = /Listening on (\d+)\./
    const [, port] = pattern.exec(await shop.waitForOutput(pattern))!
    return (await fetch(`http://127.0.0.1:${port}/${encodeURIComponent(name)}`)).text()
  }
  /** Returns `current`, or the reason of the rejection. */
  async function write (values: Record<string, unknown>, tenant?: string): Promise<string> {
    const { state, rejected } = await site.settled(await site.write(values, tenant))
    return rejected?.reason ?? state
  }

  await t.test('runs the examples of "Test your service" without a request or a file', async (t) => {
    await site.write({ 'checkout.timeout': '5s', shop: { workers: 4 } }, 'acme')
    t.equal((await site.run(['export', 'acme/production/config', join(cwd, 'config.json')])).code, 0)
    const { stdout, stderr } = await java(['Tests', 'PoolTest', 'example.ShopTest', 'example.OffTest']).ended
    t.match(stdout, /^3 passed, 0 failed$/m, stderr)
    t.strictSame([proxy.requests, existsSync(join(cwd, 'cache'))], [[], false])
  })

  await t.test('starts without a node if the import is optional, and gets the values later', async (t) => {
    proxy.fault = hangUp
    await writeFile(join(cwd, 'optional.properties'), `spring.config.import=optional:changewell:acme/production/config
      changewell.url=${proxy.url}
      checkout.timeout=1s`)
    shop = java(['example.Kinds', '--spring.config.name=optional', '--changewell.wait-for-current=100ms'])
    t.equal(await get('timeout'), 'PT1S')
    t.match(shop.output.stdout, /Cannot import .* within changewell.wait-for-current/)
    proxy.fault = null
    await waitFor(async () => (await site.consumers())[0]?.state === 'current', 'the confirmation', 60)
    t.equal(await get('timeout'), 'PT5S')
    shop.child.kill()
    await shop.ended
    await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
  })

  await t.test('does not confirm a value that is hidden at the start', async (t) => {
    const revision = await site.write({ zones: 'b', unread: 1 })
    shop = java(['example.Kinds', '--spring.profiles.active=prod', '--owner=ann', '--changewell.allow-overrides=server',
      '--server.port=1', '--spring.cloud.refresh.never-refreshable=example.Kinds$Frozen', '--changewell.wait-for-current=30s',
    ], { MAIL_HOST: 'variable' })
    t.equal(await get('zones'), 'a')
    matches(t, await site.settled(revision), {
      state: 'rejected',
      rejected: { reason: /^Not in effect: zones \(hidden by application-prod.properties; remove it there/ },
    })
    t.equal(await write({ zones: undefined }), 'current')
    t.equal(await get('refresh'), '[]')
  })

  await t.test('uses each value that it confirms', async (t) => {
    const steps: Array<[Record<string, unknown>, string, string, string?]> = [
      [{ shop: { currencies: ['A', 'B', 'C'] }, 'shop.workers': 2 }, 'currencies', '[A, B, C]', 'acme'],
      [{ 'shop.currencies': ['EUR'] }, 'currencies', '[EUR]'],
      [{ 'shop.currencies': 'X,Y' }, 'currencies', '[X, Y]'],
      [{ 'shop.currencies': [] }, 'currencies', '[]'],
      [{ 'shop.currencies': undefined, 'shop.currencies[0]': 'D', 'shop.currencies[1]': 'E' }, 'currencies', '[D, E]'],
      [{ shop: { workers: 8 } }, 'workers', '8'],
      [{ 'db.pool.max-size': 2, 'db.routes[404]': 'a' }, 'pool', '2', 'acme'],
      [{ db: { pool: { maxSize: 3 }, routes: { '[500]': 'b', c: 'c' } } }, 'pool', '3'],
      [{ 'app.maxSize': 1 }, 'app.maxSize', '1', 'acme'],
      [{ 'app.max-size': 2 }, 'app.maxSize', '2'],
      [{ KEY_URL: 'a', KEYURL: 'b' }, 'KEY_URL', 'a', 'acme'],
      [{ KEYURL: 'c' }, 'KEYURL', 'c', 'acme'],
      [{ KEYURL: 'd' }, 'KEY_URL', 'a'],
      [{ KEY_URL: 'e' }, 'keyurl', 'd', 'acme'],
      [{ KEY_URL: 'f', KEYURL: undefined }, 'key-url', 'f'],
      [{ db: { routes: { '[500]': 'b' } } }, 'routes', '{404=a, 500=b, fixed=file}'],
      [{ 'db.pool.max-size': undefined }, 'pool', '1', 'acme'],
      [{ 'logging.level.sql': 'debug' }, 'sql', 'true'],
      [{ 'logging.level.sql': undefined }, 'sql', 'false'],
      [{ mirrors: 'a,b' }, 'mirrors', '[a, b]'],
      [{ 名前: 'name', 住所: 'address' }, '住所', 'address'],
      [{ region: 'us' }, 'region', 'us'],
      [{ unread: 2 }, 'unread', '2'],
      [{ owner: 'ann', ports: [1, 2] }, 'owner', 'ann'],
      [{ 'server.port': 2 }, 'server.port', '1'],
    ]
    for (const [values, name, used, tenant] of steps) {
      t.strictSame([await write(values, tenant), await get(name)], ['current', used], JSON.stringify(values))
    }
  })

  await t.test('names each value that it does not use', async (t) => {
    const cases: Array<[string, unknown, string, string, string]> = [
      ['db.routes.fixed', 'store', 'routes', '{404=a, 500=b, fixed=file}', 'hidden by application-prod.properties;'],
      ['zones', ['b'], 'zones', 'a', 'hidden by application-prod.properties;'],
      ['ports', [1], 'ports[1]', '2', 'hidden by application-prod.properties;'],
      ['owner', 'bob', 'owner', 'ann', 'hidden by an argument;'],
      ['mail.host', 'store', 'mail.host', 'variable', 'hidden by an environment variable;'],
      ['mirrors', ['c'], 'mirrors', '[none]', 'a bean expects one value instead of a list'],
      ['db.cached', true, 'cache', 'false', 'needs a restart'],
      ['frozen.maxSize', 5, 'frozen', '1', 'needs a restart'],
    ]
    for (const [key, value, name, used, reason] of cases) {
      t.match(await write({ [key]: value }), `Not in effect: ${key} (${reason}`)
      t.strictSame([await get(name), await write({ [key]: undefined })], [used, 'current'], key)
    }
    t.equal(await write({ 'shop.workers': 6 }), 'current')
    t.match(await write({ shop: { workers: 7 } }), 'Not in effect: shop.workers (hidden by the key shop.workers;')
    t.strictSame([await write({ 'shop.workers': undefined }), await get('workers')], ['current', '7'])

    t.equal(await write({ 'db.password': 'old' }), 'current')
    t.equal(await write({ 'db.password': undefined }), 'Not in effect: db.password (needs a restart)')
    t.strictSame([await get('password'), await write({ 'db.password': 'new' })], ['old', 'current'])
  })

  await t.test('blames only the write that is not in effect, and applies later ones', async (t) => {
    const { code, stderr } = await site.run(['put', 'acme/production/config', 'frozen.maxSize', '2', '--wait', '30s'])
    t.equal(code, 1)
    t.match(stderr, 'frozen.maxSize (needs a restart)')
    const cause = await site.node.revision()
    await site.write({ shop: { workers: 9 } })
    await waitFor(async () => await get('workers') === '9', 'the later write')
    const appliedAt = Date.now()
    await waitFor(async () => Date.parse((await site.consumers())[0]!.reportedAt) > appliedAt, 'the next report')
    matches(t, await site.consumers(), [{ revision: cause - 1, rejected: { revision: cause } }])
    t.strictSame((await site.consumers(`&since=${cause}`)).map(({ causedByWrite }) => causedByWrite), [undefined])
  })
}

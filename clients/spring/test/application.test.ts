import { generateKeyPairSync } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import type { Consumer } from '../../../model/consumer.ts'
import { keyIdOf, seal } from '../../../model/sealed/cipher.ts'
import type { PrivateKey } from '../../../model/sealed/recipient.ts'
import { start, type RunningCommand } from '../../../test/app/command.ts'
import { files, tokenOf } from '../../../test/auth/files.ts'
import { Site } from '../../../test/delivery/setup.ts'
import { blocksOf, codeOf } from '../../../test/docs/code.ts'
import { mavenRepository, offline } from '../../../test/prepare/maven.ts'
import { authority, leaf, PemFolder } from '../../../test/support/certificates.ts'
import { matches } from '../../../test/support/matches.ts'
import { javaOptions } from '../../../test/support/maven.ts'
import { startNode } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { withFiles } from '../../../test/tree/folders.ts'
import { springFiles } from '../../../test/tree/spring-files.ts'
import { FaultProxy, hangUp } from '../../contract/fault-proxy.ts'
import { buildApplication, page } from './build.ts'

const placeholder = (name: string): string => `\${${name}}`

t.test('a Spring Boot application', { skip: without('mvn') || mavenRepository.missing }, async (t) => {
  const site = await Site.start(t)
  const built = tempDir(t)
  const classPath = await buildApplication(built, offline)
  const proxy = await FaultProxy.open(t, site.node.url)
  const cwd = site.folder
  await writeFile(join(cwd, 'application.properties'), (await codeOf(page, 'properties')).replace('http://localhost:9000', proxy.url))
  for (const line of (await blocksOf(page, 'sh'))[1]!.trim().split('\n')) {
    t.equal((await site.run(line.replaceAll("'", '').split(' ').slice(1))).code, 0, line)
  }
  await site.write({ 'pool.maxSize': 10 }, 'acme')

  const settings = { CHANGEWELL_WAIT_FOR_CURRENT: '30s', CHANGEWELL_CACHE: 'cache', CHANGEWELL_INSTANCE: 'shop-1' }
  const launch = (...args: string[]): RunningCommand => (
    start(t, args, settings, { program: ['java', ...javaOptions, '-cp', classPath, 'example.Main'], cwd }))
  let shop = launch('--changewell.allow-expressions=mail.region')

  /** The empty path returns the timeout, the workers, the currencies, the size of the pool and the greeting. */
  async function get (path = ''): Promise<string> {
    const pattern = /Listening on (\d+)\./
    const [, port] = pattern.exec(await shop.waitForOutput(pattern))!
    return (await fetch(`http://127.0.0.1:${port}/${path}`)).text()
  }
  async function stop (): Promise<void> {
    shop.child.kill()
    await shop.ended
  }
  /** Returns `current`, or the first sentence of the rejection. */
  async function write (values: Record<string, unknown>): Promise<string> {
    const { state, rejected } = await site.settled(await site.write(values))
    return rejected?.reason.replace('. The log of the application has the details.', '') ?? state
  }

  await get()

  await t.test('starts with own and inherited values', async (t) => {
    t.equal(await get(), '[PT5S, 4, [EUR, USD], 10, hello]')
    matches(t, await site.settled(await site.node.revision()), { name: 'shop', state: 'current', collections: ['config'] })
  })

  await t.test('refreshes its beans before it confirms a write', async (t) => {
    t.equal(await write({ 'checkout.timeout': '6s', shop: { currencies: ['CHF'] }, 'mail.region': 'eu' }), 'current')
    t.equal(await get(), '[PT6S, 1, [CHF], 10, hello]', 'a deleted property returns to its default')
    t.equal(await get('refresh'), '[]', 'a manual refresh changes nothing')
  })

  await t.test('rejects a write that does not bind, and uses no part of it', async (t) => {
    const cases: Array<[string, unknown, RegExp]> = [
      ['checkout.timeout', 'soon', /^Cannot bind \$\{checkout.timeout} in Checkout$/],
      ['checkout.timeout', undefined, /^Cannot bind \$\{checkout.timeout} in Checkout$/],
      ['shop.workers', 2.5, /^Cannot bind shop.workers$/],
      ['shop.workers', 800, /^shop.workers violates the constraint Max$/],
      ['pool.maxSize', 'many', /^Cannot bind pool.max-size$/],
      ['mail.region', 'e', /^Cannot bind mail.region$/],
      ['logging.level.example', 'loud', /^Cannot bind logging.level.example$/],
      ['greeting', '#{1 + 1}', /^Spring would evaluate .* in the key "greeting"/],
      ['shop.currencies', [placeholder('pool.maxSize')], /^Spring would evaluate .* in the key "shop.currencies"/],
      ['mail.region', placeholder('missing:e'), /^Cannot bind mail.region$/],
      ['spring', { config: { import: 'file:missing.yaml' } }, /^The key "spring" would change the import/],
      ['spring.configé.import', 'file:missing.yaml', /would change the import/],
      ['changewell.rings', 'canary=5', /^The key "changewell.rings" would change the import/],
    ]
    for (const [key, value, reason] of cases) {
      matches(t, await write({ 'checkout.timeout': '99s', [key]: value }), reason)
      t.equal(await write({ [key]: undefined, 'checkout.timeout': '6s' }), 'current')
    }
    t.match(await get('timeouts'), /^\[6s(, 6s)*]$/)
  })

  await t.test('opens sealed values, and does not report them', async (t) => {
    const { d, ...publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' }) as PrivateKey
    await writeFile(join(cwd, 'shop.key'), JSON.stringify({ ...publicKey, d, kid: await keyIdOf(publicKey) }))
    const sealed = async (json: string): Promise<unknown> => (
      JSON.parse(await seal(json, { collection: 'config', key: 'shop.workers' }, [{ name: 'shop', publicKey }])))
    t.equal(await write({ 'shop.workers': await sealed('"secret"') }), 'Cannot bind shop.workers')
    t.equal(await write({ 'shop.workers': await sealed('8') }), 'current')
    t.equal(await get(), '[PT6S, 8, [CHF], 10, hello]')
    t.equal(await write({ 'shop.workers': 8 }), 'current')
    const main = await readFile(join(project, 'clients/spring/test/Main.java'), 'utf8')
    t.ok(main.includes((await blocksOf(page, 'java'))[1]!), 'the application has the line of the guide')
  })

  await t.test('resets a log level that is deleted', async (t) => {
    t.strictSame([await write({ 'logging.level.example': 'debug' }), await get('debug')], ['current', 'true'])
    t.strictSame([await write({ 'logging.level.example': undefined }), await get('debug')], ['current', 'false'])
  })

  await t.test('does not confirm a value that Spring reads only at the start', async (t) => {
    const revision = await site.write({ 'server.port': 8081, nightMode: true, unread: 1 })
    t.ok((await site.settled(await site.write({ 'checkout.timeout': 'soon' }))).revision < revision)
    await site.write({ 'checkout.timeout': '6s' })
    await shop.waitForOutput(/Not in effect: nightMode, server.port \(needs a restart\)/)
    t.equal(await write({ 'server.port': undefined, nightMode: undefined }), 'current')
  })

  await t.test('does not confirm a value that needs a restart', async (t) => {
    const revision = await site.write({ 'pool.maxSize': 20 })
    await shop.waitForOutput(/Not in effect: pool.maxSize \(needs a restart\)/)
    const laterReport = await site.settled(await site.write({ 'checkout.timeout': 'soon' }))
    t.ok(laterReport.revision < revision)
  })

  await t.test('restores the earlier values if a bean throws', async (t) => {
    t.equal(await write({ greeting: '', 'checkout.timeout': '7s', 'shop.workers': 9 }), 'Cannot create the bean scopedTarget.greeting')
    t.equal(await get(), '[PT6S, 8, [CHF], 10, hello]')
  })

  await t.test('restarts with the last accepted state while the cluster has a rejected one', async (t) => {
    await stop()
    shop = launch()
    await shop.waitForOutput(/Rejected revision/)
    t.equal(await get(), '[PT6S, 8, [CHF], 20, hello]')
  })

  await t.test('is listed as failed if it cannot start with a new state', async (t) => {
    await stop()
    await site.write({ greeting: 'hi', 'shop.workers': 'many' })
    t.equal((await launch().ended).code, 1)
    matches(t, await site.consumers(), [{ state: 'failed', rejected: { reason: /^Cannot bind shop.workers\./ } }])
  })

  await t.test('starts during an outage, and refreshes afterwards', async (t) => {
    proxy.fault = hangUp
    await site.write({ 'shop.workers': 9 })
    shop = launch('--changewell.wait-for-current=1s')
    t.equal(await get(), '[PT6S, 8, [CHF], 20, hello]')
    proxy.fault = null
    await waitFor(async () => (await site.consumers())[0]?.state === 'current', 'the confirmation', 90)
    t.equal(await get(), '[PT7S, 9, [CHF], 20, hi]')
    await stop()
    await waitFor(async () => (await site.consumers()).length === 0, 'the last report')
  })

  await t.test('starts with values that have changed since its last run', async (t) => {
    const revision = await site.write({ 'pool.maxSize': 30 })
    shop = launch()
    t.equal(await get(), '[PT7S, 9, [CHF], 30, hi]')
    t.equal((await site.settled(revision)).state, 'current')
    await stop()
  })

  await t.test('refreshes once for a trial, and keeps or restores its values if the trial fails', async (t) => {
    shop = launch()
    await get()
    await site.settled(await site.node.revision())
    /** Returns the path of the rollout. */
    async function rollOut (timeout: string): Promise<string> {
      const changes = [{ tenant: 'acme/production', collection: 'config', key: 'checkout.timeout', data: timeout }]
      const { status, text, body } = await site.node.post('/imports', { changes, stages: [{ ring: '5%', seconds: 3600 }] })
      if (status >= 300) throw new Error(text)
      return `/rollouts/${body.id}`
    }
    const waitForTrial = (isInUse: boolean): Promise<void> => waitFor(async () => {
      const [{ trials, rejected, state }] = await site.consumers() as [Consumer]
      return (trials !== undefined) === isInUse && rejected === undefined && state === 'current'
    }, isInUse ? 'a confirmed trial' : 'the end of the trial')

    const invalid = await rollOut('soon')
    await waitFor(async () => (await site.node.get(invalid)).body.state === 'aborted', 'the abort')
    t.match((await site.node.get(invalid)).text, `Cannot bind ${placeholder('checkout.timeout')} in Checkout`)
    await waitForTrial(false)
    t.strictSame([await get(), await get('timeouts')], ['[PT7S, 9, [CHF], 30, hi]', '[]'], 'a rejected trial')

    const aborted = await rollOut('8s')
    await waitForTrial(true)
    t.equal(await get(), '[PT8S, 9, [CHF], 30, hi]')
    await site.node.post(`${aborted}/abort`, {})
    await waitForTrial(false)
    t.strictSame([await get(), await get('timeouts')], ['[PT7S, 9, [CHF], 30, hi]', '[8s, 7s]'], 'an aborted trial')

    const finished = await rollOut('9s')
    await waitForTrial(true)
    await site.node.post(`${finished}/finish`, {})
    await waitForTrial(false)
    t.strictSame([await get(), await get('timeouts')], ['[PT9S, 9, [CHF], 30, hi]', '[8s, 7s, 9s]'], 'the last write')
    await stop()
  })

  await t.test('explains why it cannot import a collection', async (t) => {
    const { code, stdout, stderr } = await launch('--changewell.rings=canary=100').ended
    t.equal(code, 1)
    t.match(stdout + stderr, /Cannot import changewell:acme\/production\/config\. .*acme\/production\/canary/)
  })

  await t.test('refuses a URL that comes too late for the import', async (t) => {
    await writeFile(join(cwd, 'application-late.properties'), `changewell.url=${site.node.url}`)
    const { code, stdout, stderr } = await launch('--spring.profiles.active=late').ended
    t.equal(code, 1)
    t.match(stdout + stderr, 'Set them in the file that has spring.config.import')
  })

  await t.test('gets the same properties from `apply --spring` as from the files', async (t) => {
    const repository = withFiles(tempDir(t), springFiles)
    const profiles = ['default', 'docker', 'mysql+docker']
    t.equal((await site.run(['apply', repository, 'moved', '--spring-profiles', profiles.join()])).code, 0)
    const starts = profiles.flatMap((profile) => ['order-service', 'mail'].flatMap((name) => [
      `--spring.config.location=${repository}/ --spring.config.name=application,${name} --spring.profiles.active=${profile.replace('+', ',')}`,
      `--spring.config.import=changewell:moved/${profile}/${name}/config --changewell.allow-expressions=demo.id`,
    ]))
    const printer = join(project, 'clients/spring/test/Printer.java')
    const { stdout, stderr } = await start(t, starts, { ...settings, CHANGEWELL_URL: site.node.url },
      { program: ['java', ...javaOptions, '-cp', classPath, printer], cwd: tempDir(t) }).ended
    const printed = stdout.match(/^Properties: .*demo\.level=.*/gm) ?? []
    t.equal(printed.length, starts.length, stderr)
    t.strictSame(printed.filter((_, at) => at % 2 === 1), printed.filter((_, at) => at % 2 === 0))
  })

  await t.test('gets an optional import after its start, as an executable jar with TLS, a token and a ring', async (t) => {
    const [pems, ca] = [new PemFolder(t), authority()]
    const policy = { identities: { admin: { read: ['*'], write: ['*'], admin: true }, shop: { read: ['acme'] } } }
    const { url } = await startNode(t, { ...pems.server(leaf(ca)), ...files(t, { tokens: ['admin', 'shop'], policy }).config })
    const secure = { CHANGEWELL_URL: url, CHANGEWELL_CA: pems.write('ca.pem', ca.certificate) }
    const asAdmin = { CHANGEWELL_URL: url, CHANGEWELL_CALL_CA: secure.CHANGEWELL_CA, CHANGEWELL_TOKEN: tokenOf('admin') }
    const admin = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await site.run(line.split(' '), asAdmin)
      if (code !== 0) throw new Error(stderr)
      return stdout
    }
    await admin('tenants create acme')
    await admin('tenants create acme/canary --ring')
    pems.write('application.properties', ['spring.config.import=optional:changewell:acme/config', 'checkout.timeout=1s',
      'changewell.rings=canary=100', `changewell.token-file=${pems.write('token', tokenOf('shop'))}`].join('\n'))
    shop = start(t, ['-jar', join(built, 'shop/target/shop-1.jar')], { ...settings, ...secure }, { program: ['java', ...javaOptions], cwd: pems.directory })
    t.equal(await get(), '[PT1S, 1, [], 0, hello]')
    t.match(shop.output.stdout, /Cannot import .*"config" does not exist/)

    await admin('collections create acme/canary/config')
    await admin('put acme/canary/config shop.workers 2')
    await shop.waitForOutput(/Applied revision/)
    t.equal(await get(), '[PT1S, 2, [], 0, hello]')
    await waitFor(async () => (await admin('consumers acme/canary')).includes('current'), 'the confirmation', 90)
  })
}).catch(t.threw)

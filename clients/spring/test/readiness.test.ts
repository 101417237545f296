import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import type { ConsumerReport } from '../../../model/consumer.ts'
import type { RequestCounts } from '../../../model/requests.ts'
import { start, type RunningCommand } from '../../../test/app/command.ts'
import { Site } from '../../../test/delivery/setup.ts'
import { blocksOf } from '../../../test/docs/code.ts'
import { actuatorJars } from '../../../test/prepare/actuator.ts'
import { instrumentedSpring } from '../../../test/prepare/instrumented.ts'
import { springBootJars } from '../../../test/prepare/maven.ts'
import { filesIn } from '../../../test/support/build.ts'
import { matches } from '../../../test/support/matches.ts'
import { javaOptions } from '../../../test/support/maven.ts'
import { project } from '../../../test/support/project.ts'
import { without } from '../../../test/support/requirements.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { recordReports } from '../../java/test/record-reports.ts'
import { page } from './build.ts'

const resources = join(project, 'clients/spring/src/main/resources')
const [basics, health, job] = await blocksOf(page, 'properties') as [string, string, string]
const versions = [3, 4] as const
const missingJars = versions.map((version) => springBootJars[version].missing || actuatorJars[version].missing)
const skip = without('javac') || (missingJars.find(Boolean) ?? false)

t.test('has metadata for each documented setting', async (t) => {
  const readme = await readFile(join(project, 'clients/spring/README.md'), 'utf8')
  const cells = readme.match(/^\| `changewell\.[^|]*/gm)!
  const metadata = await readFile(join(resources, 'META-INF/spring-configuration-metadata.json'), 'utf8')
  const { properties } = JSON.parse(metadata) as { properties: Array<{ name: string }> }
  t.strictSame(properties.map(({ name }) => name), cells.join().match(/changewell\.[\w-]+/g))
})

t.test('an application', { skip }, async (t) => {
  const library = tempDir(t)
  const sources = ['clients/java/src/main/java/io', 'clients/spring/src/main/java'].flatMap(filesIn)
  await compile(library, [springBootJars[4].path('*')], [...sources, 'clients/spring/test/Runner.java'])
  for (const version of versions) {
    const plain = [library, resources, springBootJars[version].path('*')]
    await t.test(`on Spring Boot ${version} with Actuator`, (t) => checkHealth(t, plain, version))
    await t.test(`on Spring Boot ${version} without Actuator`, (t) => checkAvailability(t, plain))
    await t.test(`on Spring Boot ${version} as a job`, (t) => checkJob(t, plain))
  }
  const newest = [library, resources, springBootJars[4].path('*')]
  await t.test('reports its requests', { skip: instrumentedSpring.missing }, (t) => checkRequests(t, newest))
  await t.test('warns if it cannot count requests', async (t) => {
    const { site, launch } = await prepare(t, newest, 'changewell.count-requests=true')
    await site.write({ work: 'serve' })
    await t.resolves(launch('runner.Runner').waitForOutput(/count-requests has no effect.*spring-boot-starter-actuator/))
  })
}).catch(t.threw)

async function compile (folder: string, classPath: string[], sources: string[]): Promise<void> {
  const options = [...javaOptions.map((option) => `-J${option}`), '-proc:none', '-parameters', '-d', folder]
  await promisify(execFile)('javac', [...options, '-cp', classPath.join(delimiter), ...sources], { cwd: project })
}

interface Shop {
  site: Site
  reports: ConsumerReport[]
  launch: (...args: string[]) => RunningCommand
  /** Waits until the last report has this state and this reason, and returns its revision. */
  reported: (state: string, reason?: string) => Promise<number>
}

async function prepare (t: Test, classPath: string[], properties: string): Promise<Shop> {
  const site = await Site.start(t)
  const { url, reports } = await recordReports(t, site.node.url)
  const cwd = site.folder
  await writeFile(join(cwd, 'application.properties'), basics.replace('http://localhost:9000', url) + properties)
  const settings = { CHANGEWELL_CACHE: 'cache', CHANGEWELL_WAIT_FOR_CURRENT: '1s' }
  return {
    site,
    reports,
    launch: (...args) => start(t, args, settings, { program: ['java', ...javaOptions, '-cp', classPath.join(delimiter)], cwd }),
    async reported (state, reason) {
      await waitFor(() => {
        const readiness = reports.at(-1)?.readiness
        return readiness?.state === state && readiness.reason === reason
      }, `the state ${state} (${reason})`, 120)
      return reports.at(-1)!.revision
    },
  }
}

async function checkHealth (t: Test, plain: string[], version: 3 | 4): Promise<void> {
  const classes = tempDir(t)
  const classPath = [classes, ...plain, actuatorJars[version].path('*')]
  const code = await readFile(join(project, 'clients/spring/test/Indicators.java'), 'utf8')
  const source = join(classes, 'Indicators.java')
  await writeFile(source, version === 3 ? code.replaceAll('health.contributor', 'actuate.health') : code)
  await compile(classes, classPath, [source])

  await t.test('confirms a write only if its readiness group is up, and reports no details', async (t) => {
    const { site, launch, reported } = await prepare(t, classPath, health)
    const first = await site.write({ mail: 'down' })
    launch('health.Indicators', '--management.endpoint.health.probes.enabled=true')
    t.equal(await reported('ready'), first)
    await site.write({ db: 'down' })
    t.equal(await reported('starting', 'db is DOWN'), first)
    await site.write({ db: 'throw' })
    t.equal(await reported('starting', 'The health check fails with IllegalArgumentException'), first)
    const repaired = await site.write({ db: 'degraded' })
    t.equal(await reported('ready'), repaired, 'the endpoint responds to another state with 200')
  })

  await t.test('uses all indicators without the group', async (t) => {
    const { site, launch, reported } = await prepare(t, classPath, 'changewell.readiness=true')
    const first = await site.write({ db: 'up' })
    launch('health.Indicators', '--management.endpoint.health.probes.enabled=false', '--changewell.ready-timeout=1s')
    t.equal(await reported('ready'), first)
    await site.write({ db: 'down', mail: 'out_of_service' })
    t.equal(await reported('unready', 'db is DOWN, mail is OUT_OF_SERVICE'), first)
  })
}

async function checkRequests (t: Test, plain: string[]): Promise<void> {
  const classes = tempDir(t)
  const classPath = [classes, ...plain, instrumentedSpring.path('*')]
  await compile(classes, classPath, ['clients/spring/test/Routes.java'])
  const { site, launch, reports } = await prepare(t, classPath, 'changewell.count-requests=true')
  await site.write({ work: 'serve' })
  const pattern = /Listening on (\d+)\./
  const application = launch('routes.Routes', '--server.address=127.0.0.1', '--server.port=0')
  const [, port] = pattern.exec(await application.waitForOutput(pattern))!
  /** Sends the requests, and waits for a report with this total. */
  async function countsAfter (paths: string[], total: number): Promise<RequestCounts> {
    for (const path of paths) await (await fetch(`http://127.0.0.1:${port}${path}`)).text()
    await waitFor(() => (reports.at(-1)?.requests?.total ?? 0) >= total, `${total} requests`, 60)
    return reports.at(-1)!.requests!
  }

  // The first requests of a JVM can be slow.
  const { slow, ...first } = await countsAfter(['/actuator/health', '/actuator', '/ping', '/', '/throw', '/missing'], 3)
  t.strictSame(first, { total: 3, failed: 1, refused: 1 })
  t.strictSame(await countsAfter(['/events', '/slow'], 5), { ...first, total: 5, slow: slow + 1 })
}

async function checkAvailability (t: Test, classPath: string[]): Promise<void> {
  const { site, launch, reported } = await prepare(t, classPath, 'changewell.readiness=true')
  const first = await site.write({ work: 'serve' })
  launch('runner.Runner')
  t.equal(await reported('starting', 'The application is starting'), 0, 'confirms nothing while a runner works')
  await writeFile(join(site.folder, 'warm'), '')
  t.equal(await reported('ready'), first)
  await site.write({ work: 'refuse' })
  t.equal(await reported('starting', 'The application refuses traffic'), first)
}

async function checkJob (t: Test, classPath: string[]): Promise<void> {
  const { site, launch, reports } = await prepare(t, classPath, `${job}changewell.readiness=true`)
  const run = async (work: string): Promise<[number, number | null, unknown]> => {
    const revision = await site.write({ work })
    const { code } = await launch('runner.Runner').ended
    return [revision, code, reports.at(-1)]
  }
  const end = { job: true, stopped: true, readiness: undefined }

  const [good, ...success] = await run('nothing')
  matches(t, success, [0, { ...end, revision: good, failed: undefined, rejected: undefined }])
  const [thrown, ...failure] = await run('throw')
  const reason = 'The application fails with IllegalArgumentException. The log of the application has the details.'
  matches(t, failure, [1, { ...end, failed: true, rejected: { revision: thrown, reason } }])
  const [exited, ...exit] = await run('exit')
  matches(t, exit, [3, { ...end, failed: true, rejected: { revision: exited, reason: 'The job ends with exit code 3.' } }])
  const { length } = reports
  const [, code] = await run('quit')
  t.strictSame([code, reports.slice(length).filter((report) => 'stopped' in report)], [1, []], 'an unknown code is no success')

  const earlier = reports.length
  const started = await site.write({ work: 'serve' })
  const running = launch('runner.Runner')
  await waitFor(() => reports.some(({ revision }) => revision === started), 'the start', 120)
  await site.write({ 'server.port': 8081 })
  await running.waitForOutput(/server\.port \(needs a restart\)/)
  await site.write({ work: 'nothing' })
  await running.ended
  matches(t, reports.at(-1), { ...end, revision: started })
  t.strictSame(reports.slice(earlier).filter(({ rejected }) => rejected), [], 'the next run is the restart')
}

import { execFile } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { python } from '../../clients/python/test/tools.ts'
import { start } from '../app/command.ts'
import { environmentOf, ofKind, template } from '../deploy/objects.ts'
import { springBootJars } from '../prepare/maven.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { buildGo } from '../support/go.ts'
import { javaOptions } from '../support/maven.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { image, repository, version } from './release.ts'

export interface Artifacts {
  /** The output of `npm run release`. */
  folder: string
  /** The path of the command that the npm package has installed. */
  command: string
  /** A folder with the bare repository `changewell.git`, which has the branch `main`. */
  gitServer: string
}

const javaProgram = `public class Read {
  public static void main(String[] args) {
    try (var acme = io.changewell.client.Replica.connect("acme")) { System.out.println(acme.collection("settings").get("workers")); }
  }
}`

const springProgram = `public class Read {
  public static void main(String[] args) {
    try (var context = org.springframework.boot.SpringApplication.run(Read.class, args)) {
      System.out.println("workers=" + context.getEnvironment().getProperty("workers"));
    }
  }
}`

const goProgram = (path: string): string => `package main
import ("context"; "fmt"; "${path}")
func main() {
  var settings struct{ Workers int }
  decode := func(next *changewell.Snapshot) error { return next.Decode("settings", &settings) }
  acme, err := changewell.Connect(context.Background(), changewell.Options{Tenant: "acme", Validate: decode})
  if err != nil { panic(err) }
  acme.Close()
  fmt.Println(settings.Workers)
}`

/** Starts a node with the package and the chart. Then installs each other artifact, and reads a value with it. */
export async function checkArtifacts (t: Test, { folder, command, gitServer }: Artifacts): Promise<void> {
  const url = await startFromChart(t, join(folder, `changewell-chart-${version}.tgz`), command)
  const controllerChart = join(folder, `changewell-controller-chart-${version}.tgz`)
  const [controller] = ofKind(template(['shop', '--set', `url=${url}`], controllerChart), 'Deployment')
  t.equal(controller!.spec.template.spec.containers[0].image, `${image}:${version}`)

  /** Creates a folder with these files. Its function `run` returns the output of a program. */
  function workspace (t: Test, files: Record<string, string> = {}, variables: NodeJS.ProcessEnv = {}) {
    const cwd = tempDir(t)
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
    const env = { ...process.env, CHANGEWELL_URL: url, CHANGEWELL_CACHE: join(cwd, 'cache'), ...variables }
    const run = async (program: string, ...args: string[]): Promise<string> => (
      (await promisify(execFile)(program, args, { cwd, env })).stdout)
    return { cwd, run }
  }

  await t.test('the npm package', async (t) => {
    const { run } = workspace(t, { 'values.json': '{"workers":17}' })
    await run(command, 'import', 'values.json', 'acme/settings')
    t.equal(await run(command, 'get', 'acme/settings', 'workers'), '17\n')
    t.equal(await run(command, '--version'), `${version}\n`)
  })

  await t.test('the checksums', async (t) => {
    const checked = await workspace(t).run('sh', '-ec', 'cd "$0"; sha256sum --check SHA256SUMS', folder)
    const names = readdirSync(folder).filter((name) => name !== 'SHA256SUMS').sort()
    t.equal(checked, names.map((name) => `${name}: OK\n`).join(''))
  })

  await t.test('the command in one file', async (t) => {
    const { cwd, run } = workspace(t)
    cpSync(join(folder, 'changewell.mjs'), join(cwd, 'changewell.mjs'))
    t.equal(await run('./changewell.mjs', 'get', 'acme/settings', 'workers'), '17\n')
    t.equal(await run('./changewell.mjs', '--version'), `${version}\n`)
  })

  await t.test('the client for Node.js', async (t) => {
    const code = `import { connect } from '@changewell/client'
      const acme = await connect({ tenant: 'acme' })
      console.log(String(acme.collection('settings').get('workers')))
      await acme.close()`
    const { run } = workspace(t, { 'package.json': '{}', 'read.mjs': code })
    await run('npm', 'install', '--offline', '--no-audit', join(folder, `changewell-client-${version}.tgz`))
    t.equal(await run(process.execPath, 'read.mjs'), '17\n')
    t.match(await run('cat', 'node_modules/@changewell/client/package.json'), `"git+${repository}"`)
  })

  await t.test('the wheel', async (t) => {
    const code = 'import changewell\nwith changewell.connect("acme") as acme: print(next(iter(acme.watch())).get("settings", "workers"))'
    const { run } = workspace(t, { 'read.py': code })
    const wheel = join(folder, `changewell-${version}-py3-none-any.whl`)
    await run(python, '-m', 'pip', 'install', '--no-index', '--disable-pip-version-check', '--target', '.', wheel)
    t.equal(await run(python, '-S', 'read.py'), '17\n')
    t.match(await run('cat', `changewell-${version}.dist-info/METADATA`), `Source, ${repository}\n`)
  })

  const jarOf = (name: string): string => join(folder, `changewell-${name}-${version}.jar`)

  await t.test('the client for Java', async (t) => {
    const { run } = workspace(t, { 'Read.java': javaProgram })
    t.equal(await run('java', ...javaOptions, '-cp', jarOf('client'), 'Read.java'), '17\n')
    t.match(readFileSync(jarOf('client').replace(/jar$/, 'pom'), 'utf8'), `<scm><url>${repository}</url></scm>`)
  })

  await t.test('the starter for Spring Boot', { skip: springBootJars[4].missing }, async (t) => {
    const { run } = workspace(t, { 'Read.java': springProgram })
    const classPath = [jarOf('client'), jarOf('spring-boot'), springBootJars[4].path('*')].join(delimiter)
    const output = await run('java', ...javaOptions, '-cp', classPath, 'Read.java', '--spring.config.import=changewell:acme/settings')
    t.match(output, /^workers=17$/m)
  })

  await t.test('the Go module', { skip: without('go') }, async (t) => {
    const module = 'git.example.com/changewell.git/clients/go'
    writeFileSync(join(gitServer, 'config'), `
      [protocol] allow = never
      [protocol "file"] allow = always
      [url "file://${gitServer}/"] insteadOf = https://git.example.com/`)
    // Go also looks for a module at each shorter path. With these settings, only the local repository is asked.
    const sources = { GOPROXY: 'off', GOPRIVATE: 'git.example.com/changewell.git', GIT_CONFIG_GLOBAL: join(gitServer, 'config') }
    const variables = { ...sources, GOMODCACHE: tempDir(t), GOFLAGS: '-modcacherw' }
    const bundle = join(folder, `changewell-go-${version}.bundle`)
    await workspace(t).run('git', '-C', join(gitServer, 'changewell.git'), 'fetch', bundle, 'tag', `clients/go/v${version}`)
    const installations = {
      [module]: `go get ${module}; grep -F '${module} v${version}' go.mod`,
      changewell: `go mod edit -replace changewell=${module}@main; go mod tidy`,
    }
    for (const [path, install] of Object.entries(installations)) {
      const { cwd, run } = workspace(t, { 'main.go': goProgram(path) }, variables)
      await run('sh', '-ec', `go mod init read; ${install}`)
      await buildGo(cwd, ['.'], variables)
      t.equal(await run('./read'), '17\n', path)
    }
  })
}

/** Runs the container of the chart as a process, and returns its URL. */
async function startFromChart (t: Test, chart: string, command: string): Promise<string> {
  const [container] = ofKind(template(['changewell'], chart), 'StatefulSet')[0]!.spec.template.spec.containers
  t.equal(container.image, `${image}:${version}`)
  // A temporary folder takes the place of the volumes.
  const volumes = new PemFolder(t)
  const ca = authority()
  const { certificate, key } = leaf(ca)
  const files = { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca.certificate }
  for (const [name, text] of Object.entries(files)) volumes.write(name, text)
  const rendered = Object.entries(environmentOf(container))
    .filter(([name]) => !/DISCOVERY|KUBERNETES|ADVERTISE/.test(name))
    .map(([name, value]) => [name, value.replace(/^\/(tls\/peers\/)?/, `${volumes.directory}/`)])
  const loopback = { CHANGEWELL_HOST: '127.0.0.1', CHANGEWELL_PEER_HOST: '127.0.0.1', CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }
  const settings = { ...Object.fromEntries(rendered), ...loopback }
  const node = start(t, container.args, settings, { program: [command], cwd: tempDir(t) })
  return /"url":"([^"]+)"/.exec(await node.waitForOutput(/node started.*\n/))![1]!
}

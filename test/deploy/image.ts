import { execFileSync, spawnSync } from 'node:child_process'
import { chownSync, cpSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import t, { type Test } from 'tap'
import { Container, containerSkipReason } from './container.ts'
import { buildContext, dockerfile, imageEnvironment, textOf, type Instruction } from './dockerfile.ts'
import { matches } from '../support/matches.ts'
import { npmEnvironment } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

/** Expected RUN instruction of the image. The test skips this command, which needs a network and changes the system. */
const installCommand = 'apt-get update && apt-get install -y --no-install-recommends libatomic1 ' +
  '&& rm -rf /var/lib/apt/lists/* && install -d -o 10001 -g 10001 /data'

// Builds the image in temporary directories, without a container engine. The system and Node.js come from this machine.
t.test('runs the image as a non-root user with a read-only root', { skip: containerSkipReason() }, async (t) => {
  const [build, image] = dockerfile() as [Instruction[], Instruction[]]
  const buildRoot = runBuildStage(t, build)
  const root = join(tempDir(t), 'root')
  for (const { keyword, text } of image) {
    if (keyword === 'COPY') copy(text.replace('--from=build ', ''), buildRoot, join(root, textOf(image, 'WORKDIR')))
    if (keyword === 'RUN') t.equal(text, installCommand, 'has only the expected RUN instruction')
  }
  const user = textOf(image, 'USER')
  const data = join(tempDir(t), 'data')
  mkdirSync(data)
  chownSync(data, ...user.split(':').map(Number) as [number, number])
  const command = [...JSON.parse(textOf(image, 'ENTRYPOINT')), ...JSON.parse(textOf(image, 'CMD'))] as string[]
  const check = JSON.parse(/CMD (\[.*\])$/.exec(textOf(image, 'HEALTHCHECK'))![1]!) as string[]
  const environment = { ...imageEnvironment(image), CHANGEWELL_INSECURE_PEERS: 'true', CHANGEWELL_ADVERTISE: 'changewell-1' }
  const start = () => new Container(t, { root, data, user, environment }, command)

  await t.test('contains only runtime files', async (t) => {
    const packages = readdirSync(join(root, 'changewell/node_modules'))
    for (const name of ['tap', 'typescript', 'tsx', 'eslint']) t.notOk(packages.includes(name), name)
    t.ok(existsSync(join(root, 'changewell/node_modules/@kubernetes/client-node')), 'contains the Kubernetes client')
    t.strictSame(readdirSync(join(root, 'changewell')).sort(), ['LICENSE', 'dist', 'node_modules', 'package.json'])
  })

  await t.test('becomes healthy and accepts writes', async (t) => {
    const container = start()
    await container.waitForLine(/https?:\/\//)
    await waitFor(() => container.run(check).status === 0, 'the health check to pass')
    const { status } = container
    t.match(status, /^Uid:\t10001\t10001\t10001\t10001$/m)
    t.match(status, /^Gid:\t10001\t10001\t10001\t10001$/m)
    t.match(status, /^CapBnd:\t0{16}$/m)
    t.match(status, /^NoNewPrivs:\t1$/m)
    for (const path of ['/x', '/changewell/x', '/usr/x']) {
      matches(t, container.run(['touch', path]), { status: 1, output: /Read-only file system|Permission denied/ }, path)
    }
    const script = "const post = async () => (await fetch('http://127.0.0.1:9000/changes', { method: 'POST', body: JSON.stringify({ data: 1 }), headers: { 'content-type': 'application/json' } })).status"
    matches(t, container.run(['node', '-e', `${script}; post().then((status) => console.log(status))`]), { status: 0, output: /^201\n$/ })
    container.kill('SIGTERM')
    t.equal(await container.exited, 0, 'exits with status 0 after SIGTERM')
  })

  await t.test('keeps data after a restart, and its health check detects an unreachable node', async (t) => {
    const container = start()
    await container.waitForLine(/https?:\/\//)
    await waitFor(() => container.run(check).status === 0, 'the health check to pass')
    const read = "fetch('http://127.0.0.1:9000/changes').then(async (r) => console.log(JSON.stringify((await r.json()).changes.map(({ data }) => data))))"
    t.equal(container.run(['node', '-e', read]).output, '[1]\n')
    const [program, ...args] = check as [string, ...string[]]
    t.equal(spawnSync('unshare', ['--net', program, ...args]).status, 1, 'fails in a network without the node')
  })
})

/** Runs the build stage in a temporary directory, and returns the path of this directory. */
function runBuildStage (t: Test, stage: readonly Instruction[]): string {
  const root = join(tempDir(t), 'build')
  const workDir = join(root, textOf(stage, 'WORKDIR'))
  for (const { keyword, text } of stage) {
    if (keyword === 'COPY' && text === '. .') {
      for (const path of buildContext()) {
        cpSync(join(project, path), join(workDir, path), { recursive: true, verbatimSymlinks: true })
      }
    } else if (keyword === 'COPY') copy(text, project, workDir)
    // The npm cache contains the packages, because the project uses the same packages.
    if (keyword === 'RUN') {
      const env = { ...npmEnvironment, npm_config_prefer_offline: 'true' }
      execFileSync('sh', ['-c', text], { cwd: workDir, env, stdio: 'pipe' })
    }
  }
  return root
}

/** Runs COPY: copies files into a directory, or one file to a new name. */
function copy (text: string, from: string, to: string): void {
  const names = text.split(' ')
  const target = join(to, names.pop()!)
  const isDirectory = text.endsWith('/')
  mkdirSync(isDirectory ? target : to, { recursive: true })
  for (const name of names) {
    const destination = isDirectory ? join(target, basename(name)) : target
    cpSync(join(from, name), destination, { recursive: true, verbatimSymlinks: true })
  }
}

/* Builds the images from the unchanged Dockerfiles. Debian 12 with Node.js 24 stands in for their base images. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { rootCertificates } from 'node:tls'
import { project } from '../../support/project.ts'
import { cache, checkoutId, images, state } from './layout.ts'
import { runIsolated } from './processes.ts'
import { cached, catatonit, fromCondaForge } from './tools.ts'

const scratch = join(state, 'build')
const dockerfiles = join(project, 'deploy/docker')
const harness = join(project, 'test/kubelet/harness')

/** Saves the images in `state/images`, and the command `changewell` in `state/bin`. */
export async function buildImages (): Promise<void> {
  for (const folder of [scratch, join(state, 'images'), join(state, 'bin')]) mkdirSync(folder)
  await cached('base', ['Debian 12', 'Node.js 24'], buildBaseImages)
  console.log('Building the images')

  const npmCache = join(realpathSync(cache), 'npm')
  mkdirSync(npmCache, { recursive: true })
  const ignoreFile = join(dockerfiles, 'Dockerfile.dockerignore')
  const options = ['--ignorefile', ignoreFile, `--volume=${npmCache}:/root/.npm`, ...await npmMounts()]
  // The first stage gets a name, so that the cleanup below keeps its layers.
  await build('stage', 'Dockerfile', project, [...options, '--target', 'build'])
  const node = await build('node', 'Dockerfile', project, options)
  await save(node, images.node)

  await copyCommand(node)
  await save(await build('sidecar', 'sidecar.Dockerfile', join(state, 'bin'), []), images.sidecar)
  for (const name of ['nginx', 'busybox'] as const) {
    await save(await build(name, join(harness, `${name}.Dockerfile`), harness, await npmMounts()), images[name])
  }
  await save('pause', images.pause)

  // Removes the layers of earlier sources, and the containers of interrupted builds.
  await buildah('rm', '--all')
  await buildah('rmi', '--prune')
}

async function buildBaseImages (folder: string): Promise<void> {
  const [root, node] = [join(folder, 'root'), join(folder, 'node')]
  await fromCondaForge(node, ['nodejs=24'])
  const mirrors = await runIsolated(['apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Codename: bookworm'])
  await runIsolated(['debootstrap', '--variant=minbase', 'bookworm', root, mirrors.split('\n')[0]!])
  const script = `rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/doc usr/share/locale usr/share/man dev/*
    cp -a ../node/bin ../node/lib usr/local
    find usr/local/lib -name '*.a' -delete`
  await runIsolated(['sh', '-ec', script], { cwd: root })
  await fromScratch('node:24-bookworm-slim', root, ['--env', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'])
  await buildah('tag', 'node:24-bookworm-slim', 'node:24-alpine')
  await fromScratch('pause', catatonit, ['--entrypoint', '["/catatonit", "-P"]'])
  rmSync(folder, { recursive: true })
}

async function fromScratch (name: string, source: string, configuration: string[]): Promise<void> {
  const container = await buildah('from', 'scratch')
  await buildah('copy', container, realpathSync(source), '/')
  await buildah('config', ...configuration, container)
  await buildah('commit', '--rm', container, name)
}

/** Gives npm in the build the registry, the CAs and the `.npmrc` of the caller. */
async function npmMounts (): Promise<string[]> {
  const setting = (name: string) => runIsolated(['npm', 'config', 'get', name, '--logs-max=0'], { cwd: project })
  const [registry, caFile, userFile] = await Promise.all([setting('registry'), setting('cafile'), setting('userconfig')])
  const caFiles = [caFile, process.env.NODE_EXTRA_CA_CERTS ?? ''].filter(existsSync)
  const [bundle, globalFile] = [join(scratch, 'ca.pem'), join(scratch, 'npmrc')]
  // The program apt-get reads this path too.
  const bundlePath = '/etc/ssl/certs/ca-certificates.crt'
  writeFileSync(bundle, [...rootCertificates, ...caFiles.map((file) => readFileSync(file, 'utf8'))].join('\n'))
  writeFileSync(globalFile, `registry=${registry}\ncafile=${bundlePath}\nupdate-notifier=false\nprefer-offline=true\n`)
  return [
    ...[...new Set([bundlePath, ...caFiles])].map((path) => `${bundle}:${path}`),
    `${globalFile}:/usr/local/etc/npmrc`,
    ...existsSync(userFile) ? [`${userFile}:/root/.npmrc`] : [],
  ].map((mount) => `--volume=${mount}:ro`)
}

/** Returns the name of the image in the cache. */
async function build (name: string, dockerfile: string, context: string, options: string[]): Promise<string> {
  const tag = `changewell-${name}:${checkoutId}`
  // A build can otherwise get only 1,024 open files, and npm needs more.
  const files = (await runIsolated(['sh', '-c', 'ulimit -Hn'])).trim()
  const settings = ['--layers', '--pull-never', '--format=docker', `--ulimit=nofile=${files}:${files}`]
  await buildah('build', ...settings, '--file', resolve(dockerfiles, dockerfile), '--tag', tag, ...options, context)
  return tag
}

/** Takes the command in one file from an image, so that it has the same source as the nodes. */
async function copyCommand (image: string): Promise<void> {
  const container = await buildah('from', '--pull-never', image)
  await buildah('run', '--user=0', `--volume=${scratch}:/out`, container, 'cp', '/changewell/dist/changewell.mjs', '/out')
  copyFileSync(join(scratch, 'changewell.mjs'), join(state, 'bin/changewell.mjs'))
  symlinkSync('changewell.mjs', join(state, 'bin/changewell'))
}

async function save (image: string, name: string): Promise<void> {
  await buildah('push', image, `docker-archive:${join(state, 'images', name.replace(/:.*/, '.tar'))}:docker.io/library/${name}`)
}

function buildah (...args: string[]): Promise<string> {
  const storage = join(realpathSync(cache), 'images')
  const options = ['--root', storage, '--runroot', `${storage}-run`, '--storage-driver', 'overlay']
  // By default, buildah leaves a lock in /etc/cni. No setting moves its caches in /var.
  const settings = join(scratch, 'containers.conf')
  writeFileSync(settings, `[network]\nnetwork_config_dir = "${scratch}"\n`)
  const script = 'for folder in /var/lib /var/cache /var/tmp; do mount -t tmpfs tmpfs $folder; done; exec buildah "$@"'
  const env = { ...process.env, TMPDIR: scratch, CONTAINERS_CONF: settings, BUILDAH_ISOLATION: 'chroot' }
  return runIsolated(['sh', '-ec', script, 'sh', ...options, ...args], { env })
}

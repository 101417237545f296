/* Gets the programs of the cluster. It installs nothing: Debian's packages are only unpacked. */
import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { cache } from './layout.ts'
import { runIsolated } from './processes.ts'

const debianPackages = ['containerd', 'runc', 'containernetworking-plugins', 'catatonit']
const kubernetesPackages = [
  'kubernetes-server=1.34', 'kubernetes-node=1.34', 'kubernetes-client=1.34', 'kubernetes-helm', 'etcd', 'coredns',
]

export const toolFolders = ['kubernetes/bin', 'debian/usr/bin', 'debian/usr/sbin'].map((folder) => join(cache, folder))
export const networkPlugins = join(cache, 'debian/usr/lib/cni')
/** A static program that can hold the namespaces of a pod. */
export const catatonit = join(cache, 'debian/usr/bin/catatonit')

export async function getTools (): Promise<void> {
  await cached('debian', debianPackages, async (folder) => {
    mkdirSync(folder)
    await runIsolated(['apt-get', '-o', 'Dir::Cache::pkgcache=', 'download', ...debianPackages], { cwd: folder })
    for (const file of readdirSync(folder)) await runIsolated(['dpkg-deb', '--extract', file, '.'], { cwd: folder })
  })
  await cached('kubernetes', kubernetesPackages, (folder) => fromCondaForge(folder, kubernetesPackages))
}

/** Creates a folder in the cache, unless an earlier run has completed it with the same contents. */
export async function cached (name: string, contents: string[], create: (at: string) => Promise<void>): Promise<void> {
  // Programs from conda-forge contain their path, so it must not depend on a link of one checkout.
  const folder = join(realpathSync(cache), name)
  const record = `${folder}.complete`
  if (existsSync(record) && readFileSync(record, 'utf8') === contents.join(' ')) return
  console.log(`Getting ${contents.join(', ')}`)
  for (const path of [record, folder]) rmSync(path, { recursive: true, force: true })
  await create(folder)
  writeFileSync(record, contents.join(' '))
}

export async function fromCondaForge (folder: string, packages: string[]): Promise<void> {
  const root = join(cache, 'micromamba')
  // The program writes to the home directory, so it gets another one, but the settings of the caller.
  const folders = { HOME: root, XDG_CACHE_HOME: root, MAMBA_ROOT_PREFIX: root, CONDA_PKGS_DIRS: join(root, 'pkgs') }
  const settings = ['.mambarc', '.condarc'].map((name) => join(homedir(), name)).find(existsSync)
  const env = { CONDARC: settings, ...process.env, ...folders }
  const options = ['--yes', '--quiet', '--prefix', folder, '--override-channels', '--channel', 'conda-forge']
  await runIsolated(['micromamba', 'create', ...options, ...packages], { env })
}

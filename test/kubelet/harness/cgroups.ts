/* The cgroups of the cluster. It sees them as its root, so the kubelet cannot change any other. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { waitFor } from '../../support/wait-for.ts'
import { checkoutId, state } from './layout.ts'

const root = '/sys/fs/cgroup'
const record = join(state, 'cgroups')
const required = ['cpu', 'cpuset', 'memory', 'pids']

const read = (...path: string[]) => readFileSync(join(...path), 'utf8').trim()

/** The cgroups of this process. In version 2, there is one, and its hierarchy has no name. */
function ownCgroups (): Array<{ hierarchy: string, folder: string }> {
  const isVersion2 = existsSync(join(root, 'cgroup.controllers'))
  return [...read('/proc/self/cgroup').matchAll(/^\d+:(.*?):(.*)$/gm)]
    .map(([, hierarchy, path]) => ({ hierarchy: hierarchy!, folder: join(root, hierarchy!.replace('name=', ''), path!) }))
    .filter(({ hierarchy, folder }) => (hierarchy === '') === isVersion2 && existsSync(folder))
}

/** The hierarchies of version 1, such as `cpu,cpuacct` and `name=systemd`. */
export function hierarchies (): string[] {
  return ownCgroups().map(({ hierarchy }) => hierarchy).filter((name) => name !== '')
}

/** Returns the nearest cgroups that can have children with the required controllers. */
export function parentCgroups (): string[] {
  const own = ownCgroups()
  const hasAll = (controllers: string) => required.every((name) => controllers.split(/[ ,]/).includes(name))
  if (hierarchies().length > 0) return hasAll(hierarchies().join()) ? own.map(({ folder }) => folder) : []
  for (let folder = own[0]?.folder ?? ''; folder.startsWith(root); folder = dirname(folder)) {
    if (hasAll(read(folder, 'cgroup.subtree_control'))) return [folder]
  }
  return []
}

/** Returns the folders of the new cgroups. */
export function createCgroups (): string[] {
  const folders = parentCgroups().map((parent) => join(parent, `changewell-kubelet-${checkoutId}`))
  writeFileSync(record, JSON.stringify(folders))
  for (const folder of folders) {
    mkdirSync(folder, { recursive: true })
    const set = (name: string, value: string) => { writeFileSync(join(folder, name), value) }
    // In version 1, a new cgroup has no CPU, and all its processes together have the weight of one.
    if (existsSync(join(folder, 'cpuset.memory_migrate'))) {
      for (const name of ['cpuset.cpus', 'cpuset.mems']) set(name, read(dirname(folder), name))
    }
    if (existsSync(join(folder, 'cpu.shares'))) set('cpu.shares', String(3 * 1024))
  }
  return folders
}

/** Removes the recorded cgroups as soon as their processes have ended. */
export async function removeCgroups (): Promise<void> {
  for (const folder of existsSync(record) ? JSON.parse(read(record)) as string[] : []) {
    await waitFor(() => tryToRemove(folder), `the processes in ${folder} to end`, 60)
  }
}

function tryToRemove (folder: string): boolean {
  if (!existsSync(folder)) return true
  const children = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  if (!children.every(({ name }) => tryToRemove(join(folder, name)))) return false
  try {
    rmdirSync(folder)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false
    throw error
  }
}

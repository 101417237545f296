/* Checks the machine, because the harness installs nothing. */
import { spawnSync } from 'node:child_process'
import { accessSync, constants, existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parentCgroups } from './cgroups.ts'

/** The programs of each Debian package. */
const packages = {
  buildah: ['buildah'],
  curl: ['curl'],
  debootstrap: ['debootstrap'],
  iproute2: ['ip'],
  mount: ['mount'],
  nftables: ['nft'],
  openssl: ['openssl'],
  'util-linux': ['flock', 'nsenter', 'setpriv', 'unshare'],
}

/** Each command runs in new namespaces, which disappear with it. */
const kernelFeatures = {
  overlayfs: 'mount -t tmpfs tmpfs /run && cd /run && mkdir a b && mount -t overlay -o lowerdir=a:b overlay a',
  'veth devices': 'ip link add name first type veth peer name second',
  'bridge devices': 'ip link add name first type bridge',
  'nftables with NAT': 'nft "add table ip a; add chain ip a b { type nat hook output priority 0; }; add rule ip a b dnat to 127.0.0.1"',
}

/** Describes all that is missing. */
export function missingNeeds (): string[] {
  if (process.platform !== 'linux') return ['Linux']
  const isRoot = process.getuid!() === 0
  const missing = Object.entries(packages).flatMap(([name, programs]) =>
    programs.filter((program) => !hasProgram(program)).map((program) => `the program ${program}, from the Debian package ${name}`))
  if (!hasProgram('micromamba')) missing.push('the program micromamba, from https://mamba.readthedocs.io')
  if (!readFileSync('/etc/os-release', 'utf8').includes('VERSION_CODENAME=bookworm')) missing.push('Debian 12, whose containerd the cluster uses')
  if (!isRoot) return ['root access', ...missing]

  const parents = parentCgroups()
  if (parents.length === 0 || !parents.every(isWritable)) missing.push('writable cgroups with the controllers cpu, cpuset, memory and pids')
  if (!hasProgram('unshare')) return missing
  if (statusInNamespaces('true') !== 0) return [...missing, 'the right to create namespaces; a container must be privileged']
  for (const [feature, command] of Object.entries(kernelFeatures)) {
    // 127 is the status for a missing program, which is already in the list.
    if (![0, 127].includes(statusInNamespaces(command))) missing.push(`a kernel with ${feature}`)
  }
  return missing
}

function hasProgram (name: string): boolean {
  return process.env.PATH!.split(delimiter).some((folder) => existsSync(join(folder, name)))
}

function isWritable (folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK)
    return true
  } catch {
    return false
  }
}

function statusInNamespaces (command: string): number {
  return spawnSync('unshare', ['--net', '--mount', '--pid', '--ipc', '--uts', '--cgroup', '--fork', 'sh', '-c', command]).status ?? 1
}

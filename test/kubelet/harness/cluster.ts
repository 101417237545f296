/* Starts, enters and removes the cluster, from outside its namespaces. */
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { project } from '../../support/project.ts'
import { waitFor } from '../../support/wait-for.ts'
import { createCgroups, hierarchies, removeCgroups } from './cgroups.ts'
import { logs, nodeAddress, nodeName, serviceRange, state } from './layout.ts'
import { start } from './processes.ts'
import { toolFolders } from './tools.ts'

const init = join(project, 'test/kubelet/harness/init.sh')
const lifetimeSeconds = 2 * 3600

/** No program in the cluster gets the proxies, credentials or home directory of the caller. */
const environment = {
  PATH: [join(state, 'bin'), ...toolFolders, dirname(process.execPath), '/usr/sbin:/usr/bin:/sbin:/bin'].join(delimiter),
  HOME: state,
  TMPDIR: join(state, 'tmp'),
  KUBECONFIG: join(state, 'kubeconfig'),
  NO_COLOR: '1',
}

/** Resolves when Kubernetes is ready. The cluster ends with this process, or after its lifetime. */
export async function startCluster (): Promise<void> {
  rmSync(logs, { recursive: true, force: true })
  for (const folder of [logs, environment.TMPDIR]) mkdirSync(folder)
  const env = {
    ...environment,
    NODE_NAME: nodeName,
    NODE_ADDRESS: nodeAddress,
    SERVICE_RANGE: serviceRange,
    HIERARCHIES: hierarchies().join(' '),
    LIFETIME_SECONDS: String(lifetimeSeconds),
    INIT: init,
  }
  // Only the child of unshare joins the cgroups, because init.sh must be able to move all their processes.
  const script = 'for cgroup; do echo 0 >"$cgroup/cgroup.procs"; done; exec unshare --cgroup sh "$INIT"'
  const unshare = ['unshare', '--net', '--mount', '--pid', '--ipc', '--uts', '--kill-child']
  const log = openSync(join(logs, 'init.log'), 'w')
  const child = start([...unshare, 'sh', '-ec', script, 'sh', ...createCgroups()], { cwd: state, env, detached: true, stdio: ['ignore', log, log] })
  closeSync(log)
  let hasEnded = false
  child.on('error', () => { hasEnded = true }).on('exit', () => { hasEnded = true })
  await waitFor(() => hasEnded || isRunning(), 'Kubernetes to start', 900)
  if (hasEnded) throw new Error(`Kubernetes has not started. Its logs are in ${logs}.\n${readFileSync(join(logs, 'init.log'), 'utf8')}`)
}

export function isRunning (): boolean {
  return firstProcess() !== undefined
}

function firstProcess (): string | undefined {
  try {
    const pid = readFileSync(join(state, 'pid'), 'utf8').trim()
    // After a kill, the file stays, and another process can get the id.
    return pid !== '' && readFileSync(`/proc/${pid}/cmdline`, 'utf8') === `sh\0${init}\0` ? pid : undefined
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) return undefined
    throw error
  }
}

/** Runs a command on the node, where Services and their names work. Returns its exit status. */
export async function runOnNode (command: string[], variables: NodeJS.ProcessEnv = {}): Promise<number> {
  const pid = firstProcess()
  if (pid === undefined) throw new Error('No cluster is running. Start one with "npm run test:kubelet -- --keep".')
  const nsenter = ['nsenter', '--target', pid, '--net', '--mount', '--pid', '--ipc', '--uts', `--wdns=${project}`]
  const child = start([...nsenter, 'setpriv', '--pdeathsig', 'KILL', ...command], { env: { ...variables, ...environment }, stdio: 'inherit' })
  const [status] = await once(child, 'exit')
  return status ?? 1
}

/** Removes the cgroups and files of a cluster that has been killed, in this run or an earlier one. */
export async function removeCluster (): Promise<void> {
  await removeCgroups()
  rmSync(state, { recursive: true, force: true, maxRetries: 10 })
}

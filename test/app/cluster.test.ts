import { spawn } from 'node:child_process'
import { existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { clusterCertificates } from '../../cli/certificates/cluster-certificates.ts'
import { CertificateStore } from '../../cli/certificates/certificate-store.ts'
import { issue } from '../../cli/certificates/issue.ts'
import { example } from '../extensions/support.ts'
import { program } from '../support/build.ts'
import { days } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask } from '../tls/https.ts'
import { run, start } from './command.ts'

test('starts three nodes with TLS, and stops them on Ctrl-C', async (t) => {
  const dir = tempDir(t)
  const plugins = { CHANGEWELL_PLUGINS: await example(t, 'owner.mjs') }
  const { waitForOutput, child, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'], plugins)
  const output = await waitForOutput(/Press Ctrl-C to stop/)
  const ports = [...output.matchAll(/^node-\d {2}https:\/\/127\.0\.0\.1:(\d+)$/gm)].map(([, port]) => Number(port))
  t.equal(ports.length, 3)
  const [cacert, cert, key] = [...output.matchAll(/--(?:cacert|cert|key) ([^\s"]+)/g)].map(([, path]) => readFileSync(path!, 'utf8'))
  const options = { ca: cacert!, cert: cert!, key: key! }
  await waitFor(async () => {
    const { body } = await ask(ports[1]!, '/cluster', options)
    return body.members.length === 3 && body.members.every((member: { state: string }) => member.state === 'voter')
  }, 'three voters', 60)
  matches(t, await ask(ports[2]!, '/changes', { ...options, method: 'POST', body: { data: 'hello' } }), { status: 201 })
  t.equal((await ask(ports[2]!, '/owner/hello', options)).status, 200)
  // Runs the member commands over HTTPS.
  const [ca, own, ownKey] = ['ca.pem', 'admin.pem', 'admin.key'].map((file) => join(dir, 'certs', file))
  const lead = (port: number, ...more: string[]) => (
    run(t, ['member', 'lead', ...more, '--url', `https://127.0.0.1:${port}`], settings))
  const list = (settings: Record<string, string>) => run(t, ['member', 'list', '--url', `https://127.0.0.1:${ports[0]}`], settings)
  const settings = { CHANGEWELL_CALL_CA: ca!, CHANGEWELL_CALL_CERT: own!, CHANGEWELL_CALL_KEY: ownKey! }
  matches(t, await list(settings), { code: 0, stdout: / {2}leader\n/ })
  const leads = /^leader: ([0-9a-f]{16})\n$/
  for (const port of ports) matches(t, await lead(port), { code: 0, stdout: leads }, 'through any node')
  const { id } = (await ask(ports[0]!, '/cluster', options)).body
  const transferred = await lead(ports[0]!, '--if-leader')
  matches(t, transferred, { code: 0, stdout: leads })
  t.not(leads.exec(transferred.stdout)?.[1], id)
  t.equal((await lead(ports[0]!, '--if-leader')).stdout, transferred.stdout, 'the node does not lead, so nothing changes')
  matches(t, await list({}), { code: 1, stderr: /Set --ca/ })
  matches(t, await list({ CHANGEWELL_CALL_CA: '/nowhere' }), { code: 1, stderr: /cannot read \/nowhere \(ENOENT\)\. Correct --ca/ })
  matches(t, await list({ CHANGEWELL_CALL_CERT: own! }), { code: 2, stderr: /set both or neither/ })
  child.kill('SIGINT')
  matches(t, await ended, { code: 0, stderr: '' })
  for (const port of ports) await t.rejects(ask(port, '/livez', options), { code: 'ECONNREFUSED' })
  t.ok(existsSync(join(dir, 'node-3', 'node-id')))
})

test('stops the started nodes on Ctrl-C during startup', async (t) => {
  const dir = tempDir(t)
  const { child, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'])
  await waitFor(() => existsSync(join(dir, 'node-1', 'node-id')), 'the first node', 60)
  child.kill('SIGINT')
  matches(t, await ended, { code: 0, stdout: '', stderr: '' })
  for (const pid of pidsIn(dir)) t.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
})

test('reports a node that exits, and stops the others', async (t) => {
  const dir = tempDir(t)
  const { waitForOutput, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'])
  await waitForOutput(/Press Ctrl-C to stop/)
  await waitFor(() => pidsIn(dir).length === 3, 'each node to log its id')
  const pids = pidsIn(dir)
  process.kill(pids[2]!, 'SIGKILL')
  matches(t, await ended, { code: 1, stderr: /node-3 exited unexpectedly.*node-3\.log/ })
  for (const pid of pids) t.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
})

test('stops the nodes if the command is killed', async (t) => {
  const dir = tempDir(t)
  const { waitForOutput, child, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'])
  await waitForOutput(/Press Ctrl-C to stop/)
  await waitFor(() => pidsIn(dir).length === 3, 'each node to log its id')
  const pids = pidsIn(dir)
  child.kill('SIGKILL')
  await ended
  await t.resolves(waitFor(() => !pids.some(isRunning), 'the nodes to stop', 120))
})

test('killing the command also stops a node that is still starting', async (t) => {
  const dir = tempDir(t)
  const { child, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'])
  await waitFor(() => existsSync(join(dir, 'node-1', 'node-id')), 'the first node', 60)
  // Pauses the command, so that it cannot start another node before the SIGKILL.
  child.kill('SIGSTOP')
  const pids = childrenOf(child.pid!)
  t.ok(pids.length > 0)
  child.kill('SIGKILL')
  await ended
  await waitFor(() => !pids.some(isRunning), 'the node to stop', 120)
})

test('stops a node whose parent disconnects before the node has loaded its code', async (t) => {
  const env = { CHANGEWELL_DATA_DIR: tempDir(t), CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }
  const child = spawn(process.execPath, [program(), 'serve'], { env, stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  t.teardown(() => child.kill('SIGKILL'))
  child.disconnect()
  await waitFor(() => child.exitCode !== null, 'the node to stop', 60)
  t.equal(child.exitCode, 0)
})

/** A zombie process counts as stopped. */
function isRunning (pid: number): boolean {
  try {
    return !/^\d+ \(.*\) [ZX]/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}

function childrenOf (pid: number): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').filter((text) => text !== '').map(Number)
}

/** Returns the process ids from the log files of the nodes. */
function pidsIn (dir: string): number[] {
  const logs = [1, 2, 3].map((n) => join(dir, `node-${n}.log`)).filter((path) => existsSync(path))
  return logs.flatMap((path) => /"pid":(\d+)/.exec(readFileSync(path, 'utf8'))?.[1] ?? []).map(Number)
}

test('replaces no certificate if a key exists but cannot be read', async (t) => {
  const dir = tempDir(t)
  await clusterCertificates(dir)
  for (const name of ['server', 'ca']) {
    const before = readFileSync(join(dir, `${name}.pem`))
    rmSync(join(dir, `${name}.key`))
    symlinkSync(`${name}.key`, join(dir, `${name}.key`))
    await t.rejects(clusterCertificates(dir), { message: new RegExp(`^cannot read \\S+/${name}\\.key \\(ELOOP\\)`) })
    t.strictSame(readFileSync(join(dir, `${name}.pem`)), before)
  }
})

test('renews certificates that expire soon or do not match their CA', async (t) => {
  const dir = tempDir(t)
  const first = await clusterCertificates(dir)
  t.strictSame(first.warnings, [])
  const read = (file: string): string => readFileSync(join(dir, file), 'utf8')
  const files = ['ca.pem', 'cluster-ca.pem', 'server.pem', 'server.key', 'peer.pem', 'admin.pem']
  const before = Object.fromEntries(files.map((file) => [file, read(file)]))
  const renewedFiles = async () => {
    await clusterCertificates(dir)
    return files.filter((file) => read(file) !== before[file])
  }
  t.strictSame(await renewedFiles(), [])
  const expiring = { file: 'server', authority: 'ca', commonName: 'localhost', names: [], usages: [], days: 59 } as const
  await first.store.make(expiring, true)
  t.strictSame(await renewedFiles(), ['server.pem', 'server.key'])
  t.ok(await first.store.daysLeft('server', 'ca') > 364)
  Object.assign(before, { 'server.pem': read('server.pem'), 'server.key': read('server.key') })
  await first.store.make({ ...expiring, days: 61 }, true)
  const valid = read('server.pem')
  await clusterCertificates(dir)
  t.equal(read('server.pem'), valid)
  // One certificate is signed by the wrong CA, one key is damaged, and one certificate is missing.
  await first.store.make({ ...expiring, file: 'peer', days: 300 }, true)
  writeFileSync(join(dir, 'server.key'), 'spoilt')
  rmSync(join(dir, 'admin.pem'))
  t.strictSame(await renewedFiles(), ['server.pem', 'server.key', 'peer.pem', 'admin.pem'])
  rmSync(join(dir, 'ca.key'))
  t.strictSame(await renewedFiles(), files, 'renews all certificates if a CA is missing')
})

test('explains how to replace a CA that expires soon or has expired', async (t) => {
  const dir = tempDir(t)
  const certs = join(dir, 'certs')
  await new CertificateStore(certs).init({ days: 40 })
  const { waitForOutput, child, ended } = start(t, ['cluster', '--dir', dir, '--port', '0'])
  await waitForOutput(/Press Ctrl-C to stop/)
  child.kill('SIGINT')
  const { code, stderr } = await ended
  t.equal(code, 0)
  for (const file of ['ca', 'cluster-ca']) {
    t.match(stderr, new RegExp(`changewell: the CA .*certs/${file}\\.pem expires in 39 days\\. Delete .*certs and start again`))
  }
  const expired = issue({ commonName: 'Changewell CA', isAuthority: true, notBefore: days(-9), notAfter: days(-1) })
  writeFileSync(join(certs, 'ca.pem'), expired.certificate)
  writeFileSync(join(certs, 'ca.key'), expired.key)
  matches(t, await run(t, ['cluster', '--dir', dir, '--port', '0']), { code: 1, stderr: /certs\/ca\.pem has expired or is damaged\. Delete / })
})

test('rejects unknown arguments', async (t) => {
  matches(t, await run(t, ['cluster', '--port', 'x']), { code: 2, stderr: /--port requires a number/ })
  matches(t, await run(t, ['cluster', '--nodes', '5']), { code: 2, stderr: /For help, run: changewell cluster --help/ })
})

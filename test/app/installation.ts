import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { authority, leaf } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { npmEnvironment, omitTestTools } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { start } from './command.ts'

/** Creates a Git repository with the current files of the project. */
export function freshClone (t: Test, { hasTestTools = false } = {}): string {
  const clone = tempDir(t)
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: project, encoding: 'utf8' })
  for (const path of listed.split('\0')) {
    if (path !== '' && existsSync(join(project, path))) cpSync(join(project, path), join(clone, path))
  }
  if (!hasTestTools) omitTestTools(clone)
  for (const command of ['init', 'add --all --force', '-c user.name=test -c user.email=test@example.org commit --message=test']) {
    execFileSync('git', command.split(' '), { cwd: clone, stdio: 'pipe' })
  }
  return clone
}

/** Returns the output. The npm cache contains most packages, because the project uses them too. */
export async function npm (cwd: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)('npm', [...args, '--prefer-offline', '--no-audit'], { cwd, env: npmEnvironment })).stdout
}

/** Runs a node with an installed command, in an empty directory. */
export async function checkNode (t: Test, command: string): Promise<void> {
  const cwd = tempDir(t)
  const { child, waitForOutput, ended } = start(t, ['serve'], { CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0' }, { program: [command], cwd })
  const url = /"url":"([^"]+)"/.exec(await waitForOutput(/node started.*\n/))![1]!
  const run = (...args: string[]) => start(t, [...args, '--url', url], {}, { program: [command], cwd }).ended
  matches(t, await run('tenants', 'create', 'acme'), { code: 0, stdout: /^revision 1\n$/ })
  await run('collections', 'create', 'acme/web')
  matches(t, await run('schema', 'set', 'acme/web', 'port', '{"type":"integer"}'), { code: 0 }, 'starts the worker for schemas')
  const page = async (path: string): Promise<string> => (await fetch(`${url}/${path}`, { headers: { accept: 'text/html' } })).text()
  const [script] = /console\/main-\w+\.js/.exec(await page(''))!
  t.equal((await fetch(`${url}/${script}`)).status, 200, 'serves the console')
  t.match(await page('docs/operating/cluster'), /Supported systems/)
  t.match(await page('documentation'), /<title>/)
  t.strictSame(readdirSync(cwd), ['data'])
  child.kill('SIGTERM')
  t.equal((await ended).code, 0)
  await checkKubernetesClient(t, command)
}

/** The node must reach an API server with the token of its pod, and report the answer. */
async function checkKubernetesClient (t: Test, command: string): Promise<void> {
  const [cwd, ca] = [tempDir(t), authority()]
  const { certificate: cert, key } = leaf(ca)
  const server = createServer({ cert, key }, ({ headers }, response) => {
    response.writeHead(403, { 'content-type': 'application/json' }).end(JSON.stringify({ message: `not for ${headers.authorization}` }))
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  for (const [name, text] of Object.entries({ namespace: 'config', token: 'pod', 'ca.crt': ca.certificate })) writeFileSync(join(cwd, name), text)
  const { output, waitForOutput } = start(t, ['serve'], {
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_DISCOVERY: 'kubernetes',
    CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR: cwd,
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: String((server.address() as AddressInfo).port),
  }, { program: [command], cwd })
  t.match(await waitForOutput(/list pods.*\n/), 'not for Bearer pod')
  t.notMatch(output.stderr, 'Warning')
}

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { version } from '../../app/version.ts'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { run, start, type RunningCommand } from '../app/command.ts'
import { files } from '../auth/files.ts'
import { program } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { restartWith, runProgram, waitForVersion } from './steps.ts'

/** A script with the commands of daily work. Arguments contain no spaces. */
const script = `
tenants create acme
collections create acme/config
put acme/config http {"port":80} -m first
put acme/config http {"port":81}
get acme/config http
get acme/config missing
import files acme/config
ls acme/config
find port acme
history acme/config http
diff acme/config --from 3
revert acme/config http --at 3
rm acme/config db
tenants create acme/eu
collections create acme/eu/config
put acme/eu/config db 1
get acme/eu/config db --json
ls acme/eu/config --json
export acme/eu/config child
tenants rename acme acne
tenants
collections acne
du
export acne/config exported
dump values.dump
tenants delete acne --yes
load values.dump
settings set historyDays=90
whoami
slow
member list
status
backup file.backup
backup verify file.backup
restore file.backup --data-dir restored
`.trim().split('\n')

/** Runs the script with a program for the commands and a program for the node. Returns what a calling program sees. */
async function runScript (t: Test, programs: { commands: string, node: string }): Promise<string[]> {
  const settings = { CHANGEWELL_NODE_NAME: 'node-1', CHANGEWELL_SLOW_WRITE_MS: '0' }
  const { url } = await startNodeProcess(t, settings, { program: programs.node })
  const cwd = tempDir(t)
  mkdirSync(join(cwd, 'files'))
  writeFileSync(join(cwd, 'files/db.yaml'), 'port: 5432\n')
  const run = (line: string): RunningCommand => (
    start(t, line.split(' '), { CHANGEWELL_URL: url }, { program: [process.execPath, programs.commands], cwd }))
  const results: string[] = []
  for (const line of script) {
    const { code, stdout, stderr } = await run(line).ended
    results.push(`${line} → ${code}\n${withoutVaryingParts(code === 0 ? stdout : stdout + stderr)}`)
  }
  const outputs = ['acne', 'acne/config'].map((place) => run(`watch ${place} --json`).output)
  const hasChanges = (): boolean => outputs.every(({ stdout }) => stdout.includes('\n'))
  // The command prints only the changes after it has connected.
  await waitFor(async () => await run('put acne/config watched 1').ended.then(hasChanges), 'a change', 120)
  const watched = outputs.map(({ stdout }) => withoutVaryingParts(stdout.split('\n')[0]!).replace(/"revision":\d+/, 'REVISION'))
  return [...results, ...watched, readFileSync(join(cwd, 'exported/http.json'), 'utf8')]
}

function withoutVaryingParts (output: string): string {
  return output
    .replace(/\d{4}-\d\d-\d\d[T ][\d:.]+Z?/g, 'TIME')
    .replace(/127\.0\.0\.1:\d+/g, 'ADDRESS')
    .replace(/\b[0-9a-f]{16}\b/g, 'ID')
    .replace(/\t\d+\.\d+\.\d+\t[\d.]+ \w+\t[\d.]+ \w+$/gm, '\tVERSION\tDATA\tFREE')
}

/**
 * Runs the script with all combinations of the commands and the server of both releases.
 *
 * @param clusterVersionMax set if the old release refuses backups above its cluster version
 */
export async function compareOutput (t: Test, old: string, clusterVersionMax?: number): Promise<void> {
  const [expected, oldCommands, newCommands, allNew] = await Promise.all([
    runScript(t, { commands: old, node: old }),
    runScript(t, { commands: old, node: program() }),
    runScript(t, { commands: program(), node: old }),
    runScript(t, { commands: program(), node: program() }),
  ])
  t.strictSame(expected.flatMap((result) => /^.* → [^0]/.exec(result) ?? []), [
    'get acme/config missing → 1', 'diff acme/config --from 3 → 1',
  ], 'the other commands of the script succeed')
  const restoreError = `the backup has cluster version ${supportedClusterVersion}, but this release supports only version ${clusterVersionMax}. ` +
    `Use release ${version} or later.`
  const refusal = `${script.at(-1)} → 1\nchangewell: file.backup: ${restoreError}\n`
  const withRefusal = clusterVersionMax === undefined ? expected : expected.with(script.length - 1, refusal)
  t.strictSame(oldCommands, withRefusal, 'old commands with the new server')
  t.strictSame(newCommands, expected, 'new commands with the old server')
  t.strictSame(allNew, expected, 'new commands with the new server')
}

/** Logs in with the commands of each release at a node of the other one. */
export async function checkLogin (t: Test, old: string): Promise<void> {
  const settings = { CHANGEWELL_AUTH_HTPASSWD: files(t, { users: ['ann'] }).config.authHtpasswd! }
  await Promise.all([[program(), old], [old, program()]].map(async ([commands, node]) => {
    const { url } = await startNodeProcess(t, settings, { program: node! })
    const home = { XDG_CONFIG_HOME: tempDir(t) }
    await start(t, ['login', url, '--user', 'ann:ann'], home, { program: [process.execPath, commands!], cwd: home.XDG_CONFIG_HOME }).ended
    t.match((await run(t, ['whoami'], home)).stdout, /^identity\tann\n/)
  }))
}

/** The release refuses `expect`, and judges no requests. */
export async function checkExpect (t: Test, old: string): Promise<void> {
  const cluster = new Cluster(t, {}, old)
  const { url } = await cluster.add()
  await waitForVersion(cluster, 5)
  const changewell = (line: string) => run(t, line.split(' '), { CHANGEWELL_URL: url })
  await changewell('tenants create acme')
  await changewell('collections create acme/env')
  const result = await changewell('put acme/env A 1 --stages 5%:1s --expect refused')
  matches(t, result, { code: 0, stdout: '1\n', stderr: /^changewell: warning: --expect and Changewell-Expect have no effect/ })
}

/** Runs the scheduled backups of the manual before and after an upgrade, and restores with the old release. */
export async function checkWayBack (t: Test, old: string): Promise<void> {
  const cluster = new Cluster(t, {}, old)
  const node = await cluster.add()
  await createCollection(node)
  const { clusterVersion } = await node.view()
  const [directory, file] = [tempDir(t), join(tempDir(t), 'file.backup')]
  const backUp = (commands: string): Promise<unknown> => Promise.all([['--dir', directory], ['--since', file]].map(
    async (args) => matches(t, await runProgram(t, commands, ['backup', '--url', node.url, ...args]), { code: 0 })))
  await backUp(old)
  await restartWith(node, program())
  await waitForVersion(cluster, supportedClusterVersion)
  await backUp(program())
  await Promise.all([join(directory, readdirSync(directory)[0]!), `${file}.version-${clusterVersion}`].map(
    async (path) => matches(t, await runProgram(t, old, ['restore', path, '--data-dir', tempDir(t)]), { code: 0 }, path)))
}

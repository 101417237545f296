import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { Network, withoutHosts, type Host } from '../discovery/network/network.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

interface Shell {
  child: ChildProcess
  /** Standard output and standard error so far. */
  output: string
}

const page = readFileSync(join(project, 'docs/start/plain-store.md'), 'utf8')
const addresses = ['10.0.0.1', '10.0.0.2', '10.0.0.3']

/** Returns the code blocks of a section. */
function blocksOf (heading: string): string[] {
  const section = page.split(/^## /m).find((part) => part.startsWith(`${heading}\n`))!
  return [...section.matchAll(/^```\w*\n(.*?)^```$/gms)].map(([, block]) => block!)
}

/** Returns the commands after `$`. In their output, `...` stands for any text within a line, or for earlier lines. */
function examplesOf (block: string): { command: string, pattern: RegExp }[] {
  return block.split(/^\$ /m).slice(1).map((text) => {
    const [command = '', ...lines] = text.trimEnd().split('\n')
    const output = lines.join('\n').replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('\\.\\.\\.', '.*')
    return { command, pattern: new RegExp(`^${output.replace(/^\.\*/, '[^]*')}\n?$`) }
  })
}

/** Runs a script in a process group of its own, which ends with the test. */
function startShell (t: Test, host: Host, cwd: string, bin: string, script: string): Shell {
  const child = spawn('ip', ['netns', 'exec', host.namespace, 'bash', '-e', '-c', script], {
    cwd, env: { PATH: `${bin}:${process.env.PATH}`, HOME: cwd }, detached: true, stdio: ['ignore', 'pipe', 'pipe'],
  })
  const shell = { child, output: '' }
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => { shell.output += data })
  t.teardown(() => kill(shell))
  return shell
}

const hasEnded = ({ child }: Shell): boolean => child.exitCode !== null || child.signalCode !== null

async function kill (shell: Shell): Promise<void> {
  if (hasEnded(shell)) return
  process.kill(-shell.child.pid!, 'SIGKILL')
  await once(shell.child, 'close')
}

test('the commands of the page run a cluster that survives its leader', { skip: withoutHosts('curl') }, async (t) => {
  const network = new Network(t)
  const hostAt = (address: string): Host => network.host(address, { eth0: { lan: 'lan', address: `${address}/24` } })
  const [machine, hosts] = [hostAt('10.0.0.100'), addresses.map(hostAt)]
  const [bin, home, folders] = [tempDir(t), tempDir(t), addresses.map(() => tempDir(t))]
  writeFileSync(join(bin, 'changewell'), `#!/bin/sh\nexec ${process.execPath} ${program()} "$@"\n`, { mode: 0o700 })
  let variables = ''

  async function run (script: string): Promise<string> {
    const shell = startShell(t, machine, home, bin, variables + script)
    const [code] = await once(shell.child, 'close', { signal: AbortSignal.timeout(120_000) })
    t.equal(code, 0, script, { output: shell.output })
    return shell.output
  }

  async function check (block: string): Promise<void> {
    for (const { command, pattern } of examplesOf(block)) {
      if (/^\w+=/.test(command)) variables += `${command}\n`
      else matches(t, await run(command), pattern)
    }
  }

  async function follow (block: string): Promise<Shell> {
    const { command, pattern } = examplesOf(block)[0]!
    const shell = startShell(t, machine, home, bin, variables + command)
    await waitFor(() => shell.output.includes('"atEnd":true}}\n') || hasEnded(shell), 'the end of the feed')
    matches(t, shell.output, pattern)
    t.notOk(hasEnded(shell), 'the feed stays open')
    return shell
  }

  await run(blocksOf('Create the certificates')[0]!)
  addresses.forEach((address, index) => cpSync(join(home, address), folders[index]!, { recursive: true }))

  const [settings, starts, wait] = blocksOf('Start the nodes') as [string, string, string]
  const serve = (command: string, index: number): Shell => (
    startShell(t, hosts[index]!, folders[index]!, bin, settings + command))
  const nodes = starts.trimEnd().split('\n').map(serve)
  await check(wait)
  await check(blocksOf('Write and read')[0]!)
  const feed = await follow(blocksOf('Follow the feed')[0]!)

  const cluster = JSON.parse(await run('curl $tls https://10.0.0.1:9000/cluster'))
  t.equal(cluster.leader, cluster.id, 'the first node is the leader')
  const advertised = cluster.members.map(({ apiAddress }: { apiAddress: string }) => apiAddress)
  t.strictSame(advertised.sort(), addresses.map((address) => `${address}:9000`))
  t.match(await run('! curl -sS --cacert certs/ca.pem https://10.0.0.1:9000/cluster'), /^curl: /, 'a client needs a certificate')

  const [write, resume, restart] = blocksOf('Lose the leader') as [string, string, string]
  await kill(nodes[0]!)
  await check(write)
  await waitFor(() => hasEnded(feed), 'the first feed to stop')
  await follow(resume)

  serve(restart, 0)
  await check(wait)
  t.match(await run('curl $tls "https://10.0.0.1:9000/$key?consistency=local"'), '"data":{"rate":20}')
  t.match(await run(blocksOf('Check the cluster')[0]!), /\tnode-1\thttps:\/\/10\.0\.0\.1:9000\tvoter\t/)
})

import { execFileSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { test } from 'tap'
import { version } from '../../app/version.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { run, start } from './command.ts'
import { runInTerminal } from './terminal.ts'

test('lists the commands with --help, and prints the version with --version', async (t) => {
  const help = await run(t, ['--help'])
  matches(t, help, { code: 0, stdout: /serve +Run a node/, stderr: '' })
  t.strictSame(await run(t, ['--version']), { code: 0, stdout: `${version}\n`, stderr: '' })
  t.strictSame(await run(t, ['-h']), help)
  t.strictSame(await run(t, ['help']), help)
  t.strictSame((await run(t, ['-v'])).stdout, `${version}\n`)
  t.strictSame(await run(t, ['help', 'serve']), await run(t, ['serve', '--help']))
})

test('prints help and exits with 2 for a missing command', async (t) => {
  matches(t, await run(t, []), { code: 2, stdout: '', stderr: /^Changewell .*\n\nUsage: changewell <command>/ })
})

test('prints the table of settings with serve --help', async (t) => {
  const { code, stdout } = await run(t, ['serve', '--help'])
  t.equal(code, 0)
  t.match(stdout, /CHANGEWELL_PORT +\S[^\n]*\n *\(default: 9000\)/)
})

test('prints the commands in groups, and examples for every command', async (t) => {
  t.match((await run(t, ['--help'])).stdout, /\nRun a node:\n {2}serve .*\n\nCluster:\n {2}status /)
  const commands = ['', 'serve', 'status', 'slow', 'settings', 'settings set', 'login', 'logout', 'whoami', 'member', 'member add', 'certs', 'get', 'put', 'patch', 'edit', 'rm', 'ls',
    'find', 'history', 'diff', 'watch', 'tenants', 'tenants create', 'collections', 'collections delete', 'completion', 'du', 'dump', 'load', 'import', 'apply', 'export', 'cluster', 'docs']
  for (const words of commands.map((command) => command.split(' ').filter((word) => word !== ''))) {
    const { code, stdout, stderr } = await run(t, ['help', ...words])
    t.strictSame({ code, stderr }, { code: 0, stderr: '' })
    t.match(stdout, `Usage: changewell ${words.join(' ')}`)
    t.match(stdout, /\nExamples:\n {2}.*changewell /)
  }
})

test('exits with 2 for wrong usage, even with --help after an unknown command', async (t) => {
  const wrong: [string[], RegExp][] = [
    [['sevre', '--help'], /^changewell: unknown command 'sevre' \(Did you mean serve\?\)\n.*run: changewell --help\n$/],
    [['help', 'sevre'], /^changewell: unknown command 'sevre'/],
    [['constructor'], /^changewell: unknown command 'constructor'.*\n.*run: changewell --help\n$/],
    [['--bogus'], /^changewell: unknown option '--bogus'\n.*run: changewell --help\n$/],
    [['load'], /^changewell: missing required argument 'file'\nFor help, run: changewell load --help\n$/],
    [['member'], /^Usage: changewell member/],
    [['member', 'lits'], /^changewell: unknown command 'lits' \(Did you mean list\?\)\n/],
    [['member', 'add', 'x', '--peer', 'a:1', '--api', 'a:2'], /^changewell: .* A node id has 16 hex digits\.\nFor help, run: changewell member add --help\n$/],
    [['member', 'add', '0123456789abcdef', '--api', 'a:1'], /^changewell: required option '--peer <host:port>' not specified\n/],
  ]
  for (const [args, stderr] of wrong) matches(t, await run(t, args), { code: 2, stdout: '', stderr }, args.join(' '))
})

test('wraps the help to the width of the terminal, and to 100 columns on a pipe', async (t) => {
  const widest = (text: string) => Math.max(...text.split(/\r?\n/).map((line) => line.length))
  const piped = widest((await run(t, ['cluster', '--help'])).stdout)
  t.ok(piped > 70 && piped <= 100, `${piped} columns`)
  const command = `stty cols 70; ${process.execPath} ${program()} cluster --help`
  const terminal = execFileSync('script', ['--quiet', '--return', '--command', command, '/dev/null'], { encoding: 'utf8' })
  t.match(terminal, /Usage: changewell cluster/)
  t.ok(widest(terminal) <= 70, `${widest(terminal)} columns`)
})

test('shows the everyday commands on a terminal, and all commands with --all', async (t) => {
  const { code, output } = await runInTerminal(t, ['--help'])
  t.equal(code, 0)
  t.match(output, /^Changewell \S+ stores the configuration/)
  t.notMatch(output, /unfreeze|--token/)
  const all = (await run(t, ['--help'])).stdout
  const names = [...output.matchAll(/^ {2}changewell (?!help)(\w+)/gm)].map(([, name]) => name!)
  t.ok(names.includes('demo') && names.includes('run'))
  t.strictSame(names.filter((name) => !all.includes(`\n  ${name} `)), [], 'names only existing commands')
  t.match((await runInTerminal(t, ['help', '--all'])).output, /unfreeze.*Exit codes:.*Connection:.*--token-file/s)
})

test('shows advanced options and subcommands only in a pipe, and with --all', async (t) => {
  for (const command of ['put', 'run', 'rollouts', 'tenants create']) {
    const { output } = await runInTerminal(t, [command, '--help'])
    t.notMatch(output, /\brings?\b|--bake|--revert-on-failure|defaults \[|--token-file/, command)
    t.match(output, new RegExp(`Usage: .*run: changewell help ${command} --all\r\n$`, 's'))
  }
  const all = await runInTerminal(t, ['help', 'put', '--all'])
  matches(t, all, { code: 0, output: /--bake.*--revert-on-failure.*--token-file/s })
  t.match((await runInTerminal(t, ['help', 'rollouts', '--all'])).output, 'defaults [')
  t.match((await run(t, ['tenants', 'create', '--help'])).stdout, /--ring .*\nConnection:\n {2}--url <url> .*--token-file/s)
})

test('exits without a stack trace if its standard output is closed', async (t) => {
  const { child, ended } = start(t, ['serve', '--help'])
  child.stdout!.destroy()
  matches(t, await ended, { code: 1, stderr: '' })
})

test('writes the reference pages with `changewell docs`', async (t) => {
  const target = tempDir(t)
  matches(t, await run(t, ['docs', target]), { code: 0, stdout: /settings\.md/ })
  t.match(await readFile(`${target}/settings.md`, 'utf8'), /CHANGEWELL_PORT/)
  t.match(await readFile(`${target}/errors.md`, 'utf8'), /## INTERNAL/)
  matches(t, await run(t, ['docs', `${target}/errors.md/x`]), { code: 1, stdout: '', stderr: /^changewell: a parent of .* is not a directory.*\n$/ })
})

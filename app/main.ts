#!/usr/bin/env node
import { argv, exit, stderr, stdout } from 'node:process'
import { inspect } from 'node:util'
import { Command, CommanderError } from 'commander'
import { explainNativeFailure } from '../lib/native-failure.ts'
import { withoutSecrets } from '../cli/failures/without-secrets.ts'
import { addBriefHelp } from '../cli/options/brief-help.ts'
import { subcommandFirst } from '../cli/options/subcommand-first.ts'
import { findCommand } from '../cli/options/synonyms.ts'
import { guardTerminal } from '../cli/terminal/guard.ts'
import { ExplainedError } from '../lib/explained-error.ts'
import { withSourceLines } from '../lib/source-lines.ts'
import { version } from './version.ts'

/**
 * Loads the module of a command. Its default export adds the description, options, examples and action to the command.
 * An action throws ExplainedError if it fails, and calls `command.error` if its arguments are invalid.
 */
type Load = () => Promise<{ default: (command: Command, loadAll: () => Promise<readonly Command[]>) => void }>

const modules = new Map<string, Load>()

// Subcommands inherit these settings.
const program = new Command('changewell')
  .usage('<command> [options]')
  .version(version, '-v, --version', 'Print the version')
  .helpOption('-h, --help', 'Print help')
  .helpCommand(false)
  .configureHelp({ helpWidth: stdout.columns ?? 100, minWidthToWrap: 30 })
  .configureOutput({ outputError: (text, write) => write(`changewell: ${withoutSecrets(text).replace('error: ', '').replace('\n(', ' (')}`) })
  .showHelpAfterError('For a list of all commands, run: changewell --help')
  .exitOverride()
addBriefHelp(program)

add('Run a node', 'serve', 'Run a node', () => import('../cli/commands/node/serve.ts'))
add('Cluster', 'status', 'Show all nodes and problems', () => import('../cli/commands/cluster/status.ts'))
add('Cluster', 'slow', 'Show slow writes and their causes', () => import('../cli/commands/cluster/slow.ts'))
add('Cluster', 'settings', 'Show and change the settings of the cluster', () => import('../cli/commands/cluster/settings.ts'))
add('Cluster', 'login', 'Store the URL and your credentials for later commands', () => import('../cli/commands/access/login.ts'))
add('Cluster', 'logout', 'Delete stored credentials', () => import('../cli/commands/access/logout.ts'))
add('Cluster', 'whoami', 'Show your identity and permissions', () => import('../cli/commands/access/whoami.ts'))
add('Cluster', 'issuers', 'Set up single sign-on and JWTs', () => import('../cli/commands/access/issuers.ts'))
add('Cluster', 'member', 'List, add and remove cluster members', () => import('../cli/commands/cluster/member.ts'))
add('Cluster', 'certs', 'Create CAs, certificates and keys', () => import('../cli/commands/node/certs.ts'))
add('Access', 'auth', 'Switch authentication on', () => import('../cli/commands/access/auth.ts'))
add('Access', 'tokens', 'List, create, rotate and revoke tokens', () => import('../cli/commands/access/tokens.ts'))
add('Access', 'rules', 'Give rights to people and groups', () => import('../cli/commands/access/rules.ts'))
add('Access', 'audit', 'Show changes of access, or the approvals in a tenant', () => import('../cli/commands/access/audit.ts'))
add('Backup', 'backup', 'Back up a running node or cluster', () => import('../cli/commands/backup/backup.ts'))
add('Backup', 'restore', 'Restore a backup as a new cluster', () => import('../cli/commands/backup/restore.ts'))
add('Backup', 'recover', 'Start a new cluster with the data of a surviving node', () => import('../cli/commands/backup/recover.ts'))
add('Data', 'get', 'Print the value of a key', () => import('../cli/commands/data/get.ts'))
add('Data', 'put', 'Write a key', () => import('../cli/commands/data/put.ts'))
add('Data', 'patch', 'Change a part of a value', () => import('../cli/commands/data/patch.ts'))
add('Data', 'edit', 'Change a value in an editor', () => import('../cli/commands/data/edit.ts'))
add('Data', 'rm', 'Delete keys', () => import('../cli/commands/data/rm.ts'))
add('Data', 'ls', 'List the keys of a collection', () => import('../cli/commands/data/ls.ts'))
add('Data', 'find', 'Find keys by a text in their names and values', () => import('../cli/commands/data/find.ts'))
add('Data', 'history', 'Show the changes of a tenant, a collection or a key', () => import('../cli/commands/data/history.ts'))
add('Data', 'undo', 'Take back one write', () => import('../cli/commands/data/undo.ts'))
add('Data', 'revert', 'Set data back to an earlier state', () => import('../cli/commands/data/revert.ts'))
add('Data', 'promote', 'Copy values from one environment to another', () => import('../cli/commands/data/promote.ts'))
add('Data', 'proposals', 'Show, approve and reject proposed changes', () => import('../cli/commands/data/proposals.ts'))
add('Data', 'diff', 'Compare two tenants, collections or states', () => import('../cli/commands/data/diff.ts'))
add('Data', 'watch', 'Print new changes, or run a script for each change', () => import('../cli/commands/data/watch.ts'))
add('Data', 'tenants', 'List, create, rename and delete tenants', () => import('../cli/commands/data/tenants.ts'))
add('Data', 'collections', 'List, create, share and delete collections', () => import('../cli/commands/data/collections.ts'))
add('Data', 'schema', 'Show, set and remove the JSON Schemas of a collection', () => import('../cli/commands/schema/schema.ts'))
add('Data', 'leases', 'List, grant, renew and revoke leases', () => import('../cli/commands/data/leases.ts'))
add('Data', 'du', 'Show the size of tenants and collections', () => import('../cli/commands/data/du.ts'))
add('Secrets', 'recipients', 'List, add and remove the public keys for sealed values', () => import('../cli/commands/secrets/recipients.ts'))
add('Secrets', 'seal', 'Print a sealed value, for a file', () => import('../cli/commands/secrets/seal.ts'))
add('Secrets', 'reseal', 'Seal values again for the current recipients', () => import('../cli/commands/secrets/reseal.ts'))
add('Delivery', 'sync', 'Keep files equal to a collection', () => import('../cli/commands/agent/sync.ts'))
add('Delivery', 'run', 'Run a program with a collection as its environment', () => import('../cli/commands/agent/run.ts'))
add('Delivery', 'controller', 'Keep ConfigMaps equal to collections, with canaries', () => import('../cli/commands/agent/controller/command.ts'))
add('Delivery', 'consumers', 'Show which instances have applied which revision', () => import('../cli/commands/rollouts/consumers.ts'))
add('Delivery', 'rollouts', 'Show, wait for, pause and abort rollouts', () => import('../cli/commands/rollouts/rollouts.ts'))
add('Delivery', 'protect', 'Require stages for all changes of a tenant', () => import('../cli/commands/rollouts/protect.ts'))
add('Delivery', 'unprotect', 'Remove the protection of a tenant', () => import('../cli/commands/rollouts/unprotect.ts'))
add('Delivery', 'freeze', 'Stop all changes of a tenant', () => import('../cli/commands/rollouts/freeze.ts'))
add('Delivery', 'unfreeze', 'End the freeze of a tenant', () => import('../cli/commands/rollouts/unfreeze.ts'))
add('Delivery', 'checks', 'List, add and delete health checks for rollouts', () => import('../cli/commands/rollouts/checks.ts'))
add('Coordination', 'lock', 'Run a program while holding a lock', () => import('../cli/commands/locks/lock.ts'))
add('Coordination', 'elect', 'Run a program as the leader, or print the leader', () => import('../cli/commands/locks/elect.ts'))
add('Copy data', 'dump', 'Save all values as JSON lines', () => import('../cli/commands/copy/dump.ts'))
add('Copy data', 'load', 'Write the data of a file to a cluster', () => import('../cli/commands/copy/load.ts'))
add('Copy data', 'import', 'Write configuration files to a collection', () => import('../cli/commands/copy/import.ts'))
add('Copy data', 'apply', 'Make a tenant equal to a folder', () => import('../cli/commands/copy/apply.ts'))
add('Copy data', 'export', 'Save a collection or a tenant as files', () => import('../cli/commands/copy/export.ts'))
add('Development', 'completion', 'Print a script for shell completion', () => import('../cli/commands/node/completion.ts'))
add('Development', 'demo', 'Watch a bad change being taken back, in an example company', () => import('../cli/commands/node/demo.ts'))
add('Development', 'cluster', 'Run a local cluster of three nodes', () => import('../cli/commands/node/local-cluster.ts'))
add('Development', 'docs', 'Generate the reference documentation', () => import('../cli/commands/node/docs.ts'))

function add (group: string, name: string, summary: string, load: Load): void {
  pointToHelp(program.command(name).summary(summary).helpGroup(`${group}:`), name)
  modules.set(name, load)
}

/** Loads only the module of the requested command, to keep startup fast. Returns the words for the parser. */
async function load (word: string, words: readonly string[]): Promise<string[]> {
  const command = findCommand(program, word)
  // Ignore the options of an unknown command, because --help would hide the error.
  if (command === undefined) return [word]
  await define(command)
  const at = words.indexOf(word)
  return [...words.slice(0, at), command.name(), ...subcommandFirst(command, words.slice(at + 1))]
}

async function define (command: Command): Promise<void> {
  const { default: addDefinition } = await modules.get(command.name())!()
  addDefinition(command, async () => {
    for (const other of program.commands) if (other !== command) await define(other)
    return program.commands
  })
  for (const subcommand of command.commands) pointToHelp(subcommand, `${command.name()} ${subcommand.name()}`)
  if (command.commands.length > 0) command.helpCommand('help [command]', 'Print help for a command')
}

/** @param name the words that select the command, such as `member add` */
function pointToHelp (command: Command, name: string): void {
  command.showHelpAfterError(`For help, run: changewell ${name} --help`)
}

guardTerminal(stdout)
guardTerminal(stderr)

// The reader of a pipe can stop early, for example in `changewell serve --help | head`.
stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') {
    stderr.write(`changewell: cannot write to standard output (${error.message}). Free some disk space, or write to another file.\n`)
  }
  exit(1)
})

// Node.js exits if nothing is left to wait for. That is no success for a command that has not ended.
const failUnfinished = (): void => { process.exitCode ??= 1 }
process.on('beforeExit', failUnfinished)
run().catch(explain).finally(() => process.off('beforeExit', failUnfinished))

async function run (): Promise<void> {
  // `help member add` is an alias for `member add --help`.
  const words = argv[2] === 'help' ? [...argv.slice(3), '--help'] : argv.slice(2)
  const name = words.find((word) => !word.startsWith('-'))
  if (name === undefined) (await import('../cli/options/program-help.ts')).addProgramHelp(program)
  if (words.length === 0) program.help({ error: true })
  await program.parseAsync(name === undefined ? words : await load(name, words), { from: 'user' })
}

function explain (error: unknown): void {
  if (error instanceof CommanderError) {
    // The parser has printed the error, the help or the version.
    process.exitCode = error.exitCode === 0 ? 0 : 2
  } else if (error instanceof ExplainedError) {
    stderr.write(`changewell: ${withoutSecrets(error.message)}\n`)
    process.exitCode = error.exitCode
  } else if (error instanceof Error && /^(Cannot find|Failed to load) native binding/.test(error.message)) {
    // The packages of @node-rs load their binaries when they are imported.
    stderr.write(`changewell: ${explainNativeFailure('a native module of @node-rs', error)}\n`)
    // Otherwise, Node.js 20 would also print the error as an unhandled rejection.
    exit(1)
  } else {
    // Node.js would print the error past the guard of the terminal.
    stderr.write(`${withoutSecrets(withSourceLines(inspect(error)))}\n`)
    exit(1)
  }
}

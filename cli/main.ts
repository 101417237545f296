/* Parses the arguments, runs one command, and turns its failure into an exit code. */
import { argv, exit, stderr, stdout } from 'node:process'
import { inspect } from 'node:util'
import { Command, CommanderError } from 'commander'
import { explainNativeFailure } from '../lib/native-failure.ts'
import { commandsByGroup, type Load } from './commands/index.ts'
import { withoutSecrets } from './failures/without-secrets.ts'
import { addBriefHelp } from './options/brief-help.ts'
import { subcommandFirst } from './options/subcommand-first.ts'
import { findCommand } from './options/synonyms.ts'
import { guardTerminal } from './terminal/guard.ts'
import { ExplainedError } from '../lib/explained-error.ts'
import { withSourceLines } from '../lib/source-lines.ts'
import { version } from '../app/version.ts'

const missingBinding = /^(Cannot find|Failed to load) native binding/

const modules = new Map<string, Load>()

// Subcommands inherit these settings.
const program = new Command('changewell')
  .usage('<command> [options]')
  .version(version, '-v, --version', 'Print the version')
  .helpOption('-h, --help', 'Print help')
  .helpCommand(false)
  .configureHelp({ helpWidth: stdout.columns ?? 100, minWidthToWrap: 30 })
  .configureOutput({ outputError: (text, write) => write(usageErrorOf(text)) })
  .showHelpAfterError('For a list of all commands, run: changewell --help')
  .exitOverride()
addBriefHelp(program)

for (const [group, commands] of Object.entries(commandsByGroup)) {
  for (const { name, summary, load } of commands) {
    pointToHelp(program.command(name).summary(summary).helpGroup(`${group}:`), name)
    modules.set(name, load)
  }
}

function usageErrorOf (text: string): string {
  return `changewell: ${withoutSecrets(text).replace('error: ', '').replace('\n(', ' (')}`
}

/** Loads only the requested command, to keep startup fast. Returns the words for the parser. */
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
  for (const subcommand of command.commands) {
    pointToHelp(subcommand, `${command.name()} ${subcommand.name()}`)
  }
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
    stderr.write(`changewell: cannot write to standard output (${error.message}). ` +
      'Free some disk space, or write to another file.\n')
  }
  exit(1)
})

// Node.js exits if nothing is left to wait for. A command that has not ended must then fail.
const failUnfinished = (): void => { process.exitCode ??= 1 }
process.on('beforeExit', failUnfinished)
run().catch(explain).finally(() => process.off('beforeExit', failUnfinished))

async function run (): Promise<void> {
  // `help member add` is an alias for `member add --help`.
  const words = argv[2] === 'help' ? [...argv.slice(3), '--help'] : argv.slice(2)
  const name = words.find((word) => !word.startsWith('-'))
  if (name === undefined) (await import('./options/program-help.ts')).addProgramHelp(program)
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
  } else if (error instanceof Error && missingBinding.test(error.message)) {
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

/* On a terminal, the help shows only what a new user needs. */
import { argv, stderr, stdout } from 'node:process'
import { Help, type AddHelpTextContext, type Command } from 'commander'

/** Only the full help lists these options, so no description of another option should name them. */
const advancedOptions = [
  // Older ways to try a change.
  '--bake', '--revert-on-failure', '--ring', '--rings',
  // Writes.
  '--if-lock', '--lease', '--min-consumers', '--recipients', '--strict', '--tag',
  // Files.
  '--allow-older', '--documents', '--in-parts', '--keep-dots', '--omit-null', '--spring-profiles',
  // `run` and `sync`.
  '--allow', '--confirm-signal', '--drain', '--mark-ready', '--no-cache', '--no-repair',
  '--no-text', '--signal', '--start-time', '--stop-timeout', '--trial-time',
]

const advancedCommands = ['rollouts defaults']

/**
 * Returns true if the help goes to a terminal, and `--all` is not set. Scripts can read the help, so a pipe gets all.
 *
 * @param context `error` is true if the help goes to standard error
 */
export function isBriefHelp ({ error }: { error?: boolean } = {}): boolean {
  return (error === true ? stderr : stdout).isTTY && !argv.includes('--all')
}

/** Leaves the advanced options and subcommands out of the brief help of all commands. */
export function addBriefHelp (program: Command): void {
  program
    .on('beforeAllHelp', (context: AddHelpTextContext) => {
      if (isBriefHelp(context)) hideAdvanced(context.command)
    })
    .addHelpText('afterAll', (context) => isBriefHelp(context) ? lastLineOf(context.command) : '')
}

function hideAdvanced (command: Command): void {
  for (const option of command.options) {
    if (advancedOptions.includes(option.long!)) option.hideHelp()
  }
  const shown = new Help().visibleCommands(command).filter((each) => !isAdvanced(each))
  command.configureHelp({ ...command.configureHelp(), visibleCommands: () => shown })
}

/** Returns an empty text if the brief help omits nothing. */
function lastLineOf (command: Command): string {
  const hint = `run: changewell help ${pathOf(command)} --all`
  if (command.commands.some(isAdvanced)) return `\nFor all commands, ${hint}`
  if (!command.options.some(({ hidden }) => hidden)) return ''
  return `\nFor all options, such as --url, ${hint}`
}

function isAdvanced (command: Command): boolean {
  return advancedCommands.includes(pathOf(command))
}

/** Returns the words that select a command, such as `member add`. */
function pathOf (command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)} ${command.name()}`.trimStart()
}

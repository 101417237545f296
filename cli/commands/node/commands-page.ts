import { Help, type Argument, type Command, type Option } from 'commander'
import { connectionOptions } from '../../options/connection-options.ts'

/** An argument or option is listed once, at the top, if at least this many commands define it in the same words. */
const sharedByMin = 3

/** Other names, such as `id`, make sense only beside their command. */
const sharedArguments = ['collection', 'key', 'pattern', 'place']

const help = new Help()

/** Generates docs/reference/commands.md. */
export function commandsPage (commands: readonly Command[]): string {
  const shared = sharedRows(commands.flatMap((command) => [command, ...subcommandsOf(command)]))
  const groups = [...new Set(commands.map((command) => command.helpGroup()))]
  const commandsIn = (group: string): Command[] => commands.filter((command) => command.helpGroup() === group)
  return `${[
    '# Commands',
    '`changewell help COMMAND --all` prints the same text. [Command line](../operating/command-line.md) explains how commands\n' +
    'connect, what they print, and how they exit.',
    groups.map((group) => `- ${group} ${commandsIn(group).map((each) => `[${each.name()}](#${each.name()})`).join(', ')}`).join('\n'),
    '## Connection options',
    'Each command that calls a node takes these options.',
    connectionOptions().map(optionRow).join('\n'),
    '## Shared arguments and options',
    'The commands below name those that they take.',
    shared.join('\n'),
    ...groups.flatMap(commandsIn).flatMap((command) => [
      `## ${command.name()}`,
      ...[command, ...subcommandsOf(command)].flatMap((each) => describe(each, shared)),
      ...examplesOf(command),
    ]),
    'This page is generated from `cli/commands` by `npm run docs`.',
  ].join('\n\n')}\n`
}

function subcommandsOf (command: Command): Command[] {
  return command.commands.filter((each) => each.name() !== 'help')
}

/** The connection options and the spellings of earlier releases are hidden. */
function optionsOf (command: Command): Option[] {
  return command.options.filter(({ hidden }) => !hidden)
}

function argumentsOf (command: Command): Argument[] {
  return command.registeredArguments.filter(({ description }) => description !== '')
}

/** Returns the shared rows. Of several meanings of one name, only the most frequent is shared. */
function sharedRows (commands: Command[]): string[] {
  const common = commands.flatMap(argumentsOf).filter((each) => sharedArguments.includes(each.name()))
  const all = [
    ...common.map((each) => ({ name: each.name(), row: argumentRow(each) })),
    ...commands.flatMap(optionsOf).map((each) => ({ name: each.long!, row: optionRow(each) })),
  ]
  const usesOf = (row: string): number => all.filter((other) => other.row === row).length
  return [...new Set(all.map(({ name }) => name))].sort().flatMap((name) => {
    const meanings = all.filter((each) => each.name === name).map(({ row }) => row)
    return meanings.sort((a, b) => usesOf(b) - usesOf(a)).slice(0, 1).filter((row) => usesOf(row) >= sharedByMin)
  })
}

/** Returns the paragraphs for one command, without its subcommands. */
function describe (command: Command, shared: string[]): string[] {
  const path = command.parent!.parent === null ? command.name() : `${command.parent!.name()} ${command.name()}`
  const usage = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`
    return argument.required ? ` <${name}>` : ` [${name}]`
  }).join('')
  const description = escaped(command.description()).replace(/\.?$/, '.')
  const options = optionsOf(command)
  const sharedNames = options.filter((option) => shared.includes(optionRow(option))).map(({ long }) => `\`${long}\``)
  const rows = [
    ...argumentsOf(command).map(argumentRow).filter((row) => !shared.includes(row)),
    ...options.map(optionRow).filter((row) => !shared.includes(row)),
    ...sharedNames.length === 0 ? [] : [`- Shared: ${sharedNames.join(', ')}`],
  ]
  const isGroup = subcommandsOf(command).length > 0 && usage === ''
  const summary = isGroup ? description : `**\`${path}${usage}\`**: ${description}`
  return rows.length === 0 ? [summary] : [summary, rows.join('\n')]
}

/** Returns the examples and notes at the end of the help, without the settings and the connection options. */
function examplesOf (command: Command): string[] {
  let text = ''
  const context = { command, error: false, write: (part: string) => { text += part } }
  for (const event of ['afterHelp', 'afterAllHelp']) (command as unknown as NodeJS.EventEmitter).emit(event, context)
  const listedElsewhere = /^(Connection:|.*:\n {2}CHANGEWELL_\w+ {2})/
  const paragraphs = text.trim().split(/\n{2,}/).filter((part) => !listedElsewhere.test(part))
  const block = paragraphs.map((part) => part.startsWith('Examples:\n') ? part.replace(/^Examples:\n {2}|^ {2}/gm, '') : part)
  return text === '' ? [] : [`\`\`\`text\n${block.join('\n\n')}\n\`\`\``]
}

function argumentRow (argument: Argument): string {
  return `- \`${argument.name()}\`: ${escaped(help.argumentDescription(argument))}`
}

function optionRow (option: Option): string {
  const meaning = `${escaped(help.optionDescription(option))}${option.mandatory ? ' (required)' : ''}`
  return `- \`${option.flags}\`: ${meaning}`
}

/** Descriptions are plain text, except for their backquotes. */
function escaped (text: string): string {
  return text.replace(/(`[^`]*`)|[\\<*[~]|\b_/g, (found, code?: string) => code ?? `\\${found}`).replaceAll('\n', ' ')
}

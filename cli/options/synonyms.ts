import type { Command } from 'commander'

/** A word also selects the command with one of these names, unless a command has the word itself as its name. */
const synonyms = new Map([
  ['ls', ['list']],
  ['list', ['ls']],
  ['rm', ['delete', 'remove', 'revoke']],
  ['delete', ['rm', 'remove', 'revoke']],
])

/** Returns the command or subcommand that a word selects. */
export function findCommand (parent: Command, word = ''): Command | undefined {
  const names = [word, ...synonyms.get(word) ?? []]
  return names.flatMap((name) => parent.commands.filter((command) => command.name() === name))[0]
}

/** Returns all words that select a command, with its name first. */
export function namesOf (command: Command): string[] {
  const others = [...synonyms.keys()].filter((word) => findCommand(command.parent!, word) === command)
  return [...new Set([command.name(), ...others])]
}

import type { Command } from 'commander'

/**
 * Moves the subcommand before the options: `--json list` becomes `list --json`. The parser finds a subcommand only
 * before the first option that its parent does not know.
 *
 * @param words the arguments after the name of the command
 */
export function subcommandFirst (command: Command, words: readonly string[]): string[] {
  const options = [command, ...command.commands].flatMap(({ options }) => options)
  const takeValues = options.filter(({ required }) => required).flatMap(({ long, short }) => [long, short])
  const operands: number[] = []
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!
    if (takeValues.includes(word)) at++
    else if (!word.startsWith('-') || word === '--') operands.push(at)
  }
  const [first = 0] = operands
  const subcommand = command.commands.find((each) => each.name() === words[first])
  if (subcommand === undefined) return [...words]
  // In `tenants --json NAME`, the name is a tenant, even if a subcommand has the same name.
  const listTakesName = command.commands.some((each) => each.name() === 'list' && each.registeredArguments.length > 0)
  return listTakesName && operands.length === 1 ? [...words] : [subcommand.name(), ...words.toSpliced(first, 1)]
}

import type { Command } from 'commander'
import { findCommand } from './synonyms.ts'

/**
 * Puts the name of the subcommand before the options: `--json ls` becomes `list --json`. The parser knows no synonyms,
 * and finds a subcommand only before the first option that its parent does not know.
 *
 * @param words the arguments after the name of the command
 */
export function subcommandFirst (command: Command, words: readonly string[]): string[] {
  if (words[0] === 'help') return words.map((word, at) => at === 1 ? findCommand(command, word)?.name() ?? word : word)
  const operands = operandsOf(command, words)
  const [first = 0] = operands
  const subcommand = findCommand(command, words[first])
  if (subcommand === undefined) return [...words]
  const moved = [subcommand.name(), ...words.toSpliced(first, 1)]
  if (words[0] === subcommand.name() || operands.length > 1 || words.includes('--help')) return moved

  // If the command also lists the items of a tenant, the only word in `tenants --json create` or `tenants rm` is one.
  const [tenant] = findCommand(command, 'list')?.registeredArguments ?? []
  if (tenant === undefined) return moved
  if (words[0] === 'ls' && !tenant.required) subcommand.hook('preAction', dropUnlessTenant)
  return [...words]
}

/** Returns the positions of the words that are neither options nor their values. */
function operandsOf (command: Command, words: readonly string[]): number[] {
  const options = [command, ...command.commands].flatMap(({ options }) => options)
  const takeValues = options.filter(({ required }) => required).flatMap(({ long, short }) => [long, short])
  const operands: number[] = []
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!
    if (takeValues.includes(word)) at++
    else if (!word.startsWith('-') || word === '--') operands.push(at)
  }
  return operands
}

/** `tenants ls` lists the children of the tenant `ls` if the caller can see it, and otherwise all tenants. */
async function dropUnlessTenant (list: Command): Promise<void> {
  const { nullIfRefused, openCall } = await import('../api/call.ts')
  const call = await openCall(list.opts().url)
  const children = await call('GET', '/tenants?parent=ls&limit=1').catch(nullIfRefused)
  if (children === null) list.processedArgs[0] = undefined
}

import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Leader } from '../../../clients/node/src/election.ts'
import { RawJson } from '../../../clients/node/src/json-text.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Target } from '../../api/target.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { explained, openClient } from '../../api/open-client.ts'
import { addLockOptions, nameArgument, programWords, runLocked, type LockOptions } from './run-locked.ts'

interface Options extends LockOptions {
  follow?: true
  json?: true
}

export default function elect (command: Command): void {
  addLockOptions(addNodeOptions(command))
    .description('Prints the leader of an election. With a program, waits until it is the leader, and then runs the program like ' +
      '"changewell lock". The tenant must have or inherit the collection.')
    .usage('[options] <collection> <name> [[value] -- <program> [arguments...]]')
    .addArgument(collectionArgument())
    .addArgument(nameArgument('Name of the election'))
    .argument('[value]', 'Names this candidate: JSON, or any other text. Default: the host name and the process id.')
    .argument('[program...]', 'The program and its arguments')
    .option('-f, --follow', 'Also print each later leader, and an empty line while there is none')
    .option('--json', 'Print the value, the fencing token and the lease as JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell elect acme/jobs scheduler web-1:8080 -- ./scheduler
  changewell elect acme/jobs scheduler
  changewell elect acme/jobs scheduler --follow --json`)
}

async function run (
  target: Target, name: string, _value: unknown, _words: unknown, options: Options, command: Command
): Promise<void> {
  const words = programWords()
  const values = command.args.slice(2, command.args.length - words.length)
  if (words.length === 0) {
    const isCandidate = values.length > 0 || ['ttl', 'timeout'].some((option) => command.getOptionValueSource(option) === 'cli')
    if (isCandidate) command.error('missing program. Add it after --.')
    return await printLeaders(target, name, options)
  }
  if (values.length > 1 || command.args.length - words.length < 2) command.error('write the collection, the name and at most one value before --')
  if (options.follow || options.json) command.error('--follow and --json cannot be combined with a program')
  await runLocked(target, name, values.map(valueOf)[0], words, options)
}

function valueOf (text: string): unknown {
  try {
    return new RawJson(text)
  } catch {
    return text
  }
}

async function printLeaders (target: Target, name: string, { url, follow, json }: Options): Promise<void> {
  const election = (await openClient(url, target.tenant)).election(target.collection, name)
  try {
    for await (const leader of election.observe()) {
      if (leader === undefined && !follow) throw new ExplainedError(`the election ${name} has no leader`)
      stdout.write(`${json ? jsonOf(leader) : textOf(leader)}\n`)
      if (!follow) return
    }
  } catch (error) {
    throw explained(error, 'GET', url)
  }
}

/** Each leader has one line, which is not empty. */
function textOf (leader: Leader | undefined): string {
  if (leader === undefined) return ''
  return typeof leader.value === 'string' && /^\P{Cc}+$/u.test(leader.value) ? leader.value : new RawJson(leader.text).text
}

function jsonOf (leader: Leader | undefined): string {
  if (leader === undefined) return 'null'
  return `{"token":${leader.token},"lease":"${leader.lease}","value":${new RawJson(leader.text).text}}`
}

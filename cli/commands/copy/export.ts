import { stdout } from 'node:process'
import { Option, type Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { countText, numberText } from '../../../lib/amounts.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { FaultList } from '../../transfer/fault-list.ts'
import { extensions, formatOf } from '../../files/format.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import { writeFiles } from '../../files/write-files.ts'
import { inheriting, isTopLevel, ownOption } from '../../api/inheritance.ts'
import type { Value } from '../../api/item.ts'
import { missingCollection, readSubtree, type Moment } from '../../api/subtree.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { isStandardOutput } from '../../files/standard-output.ts'
import { callOf, openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { addNestOptions, type NestOptions } from '../../options/nest-options.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { throwPathFailure } from '../../failures/path-failure.ts'
import { momentOption } from '../../options/moment.ts'
import { withProgress } from '../../terminal/progress.ts'
import { mayInherit, warnOfOmittedInheritance } from '../../api/omitted-inheritance.ts'
import { readTree, type Collection, type Tree } from '../../tree/tree.ts'
import { writeFolder } from '../../tree/export/write-folder.ts'
import { Opener, unsealOption, warnIfPublic, type UnsealOptions } from '../../sealing/opener.ts'
import { warnOfWaitingChanges } from './waiting-warning.ts'

interface Options extends UnsealOptions, NestOptions {
  url: string
  format: 'json' | 'yaml'
  at?: Moment
  own?: true
  text?: true
  tree?: true
}

export default function exportFiles (command: Command): void {
  const source = collectionArgument()
  const parseCollection = source.parseArg!
  source.description += ' With --tree, a tenant.'
  source.argParser((text) => command.opts<Options>().tree ? text : parseCollection(text, undefined))
  addNodeOptions(command)
    .description('Saves the own and the inherited values of a collection as files that `changewell import` reads. ' +
      'With --tree, saves a tenant as a folder that `changewell apply` reads.')
    .addArgument(source)
    .argument('<path>', `A new folder with one file for each key, a ${extensions} file for all keys, or - for standard output`)
    .addOption(new Option('--format <format>', 'Format of the files in a folder, or of standard output').choices(['json', 'yaml']).default('json'))
    .option('--text', 'In a folder, write each string as a text file with the name of its key')
  addNestOptions(command)
    .addOption(new Option('--tree', 'Save the own values, sharing and schemas of a tenant and its child tenants. In an existing folder, changes only what differs. ' +
      'The default format is YAML.').conflicts(['text', 'nest', 'omitNull']))
    .addOption(momentOption('--at <time>', 'Save the values at an earlier revision or time'))
    .addOption(ownOption())
    .addOption(unsealOption().conflicts('tree'))
    .action((source: Target | string, path: string, options: Options) => (
      typeof source === 'string' ? exportTree(source, path, options, command) : run(source, path, options, command)))
    .addHelpText('after', `
Examples:
  changewell export acme/web config
  changewell export acme/web web.yaml --nest
  changewell export acme/web - --format yaml --at yesterday
  changewell export acme config --tree`)
}

async function exportTree (tenant: string, path: string, options: Options, command: Command): Promise<void> {
  const { url, at, format } = options
  if (isStandardOutput(path) || formatOf(path) !== null) throw new ExplainedError(`--tree needs a folder, but ${path} would be a single file.`, 2)
  const send = await openStreamCall(url)
  const pending = at === undefined ? await PendingChanges.list(url, false) : null
  const tree = await readTree(send, tenant, at)
  const collectionsOf = (tree: Tree): Collection[] => [...tree.values()].flatMap((byName) => [...byName.values()])
  for (const { values } of collectionsOf(tree)) usePermanentValues(values)
  const newFormat = command.getOptionValueSource('format') === 'cli' ? format : 'yaml'
  const { saved, removed, warnings } = await writeFolder(send, path, tree, newFormat).catch(throwPathFailure(path))
  for (const warning of warnings) printWarning(warning)
  const values = collectionsOf(saved).flatMap(({ values }) => [...values.values()])
  const temporary = values.filter(isTemporary).length
  if (temporary > 0) printWarning(`the export leaves out ${countText(temporary, 'value')} with a lease or an expiry`)
  const [top] = [...tree.keys()] as [string]
  if (await mayInherit(send, top)) warnOfOmittedInheritance('the folder', top)
  await pending?.warn([{ tenant: top, hasChildren: true }])
  if (at === undefined) await warnOfWaitingChanges(send, top)
  for (const file of removed) stdout.write(`Removed ${escapeLine(file)}.\n`)
  stdout.write(`Saved ${countText(values.length - temporary, 'key')} of ${countText(saved.size, 'tenant')} in ${path}.\n`)
}

/** If the folder lacked a key that was written with `--for`, a later `apply --delete` would delete the key. */
function usePermanentValues (values: Map<string, Value>): void {
  for (const { key, previousJson } of values.values()) {
    if (previousJson !== undefined) values.set(key, { key, data: Buffer.from(previousJson) })
  }
}

async function run (target: Target, path: string, options: Options, command: Command): Promise<void> {
  const { url, at, own, ...style } = options
  if (command.getOptionValueSource('format') === 'cli' && (formatOf(path) ?? style.format) !== style.format) {
    printWarning(`--format is ignored, because the name ${path} determines the format`)
  }
  const send = await openStreamCall(url)
  const opener = await Opener.of(target.collection, options)
  // Only the owner can read new files with opened values.
  if (opener.hasKeys) process.umask(0o077)
  const warnings = new FaultList()
  let [count, inherited, temporary] = [0, 0, 0]
  async function * values (update: (count: number) => void): AsyncGenerator<Value> {
    let exists = false
    for await (const { value } of readSubtree(inheriting(send, own ?? isTopLevel(target.tenant)), target, at)) {
      exists = true
      if (value === undefined) continue
      if (value.from !== undefined) inherited++
      if (isTemporary(value)) temporary++
      yield opener.hasKeys ? { ...value, data: await opener.openBytes(value.key, value.data) } : value
      update(++count)
    }
    if (!exists) throw await missingCollection(callOf(send), target, at === undefined ? 'has' : 'had')
  }
  const warn = (warning: string): void => warnings.add(escapeLine(warning))
  await withProgress({ label: 'exporting', unit: 'keys', total: null }, (update) => writeFiles(path, values(update), { ...style, warn }))
    .catch(throwPathFailure(path))
  if (warnings.count > 0) for (const warning of warnings.text.split('\n')) printWarning(warning)
  if (opener.hasOpened && !isStandardOutput(path) && formatOf(path) !== null) await warnIfPublic(path)
  if (inherited > 0) {
    printWarning(`${inherited} of the keys ${inherited === 1 ? 'is' : 'are'} inherited. An import would turn them into overrides. To leave them out, add --own`)
  }
  if (temporary > 0) printWarning(`${temporary} of the keys ${temporary === 1 ? 'expires' : 'expire'}. An import would make them permanent`)
  if (!isStandardOutput(path)) stdout.write(`Saved ${numberText(count)} keys in ${path}.\n`)
}

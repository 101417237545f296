import { stdout } from 'node:process'
import { Option, type Command } from 'commander'
import { numberText } from '../../../../model/api/amounts.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { FaultList } from '../../transfer/fault-list.ts'
import { extensions, formatOf } from '../../files/format.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import { writeFiles } from '../../files/write-files.ts'
import { inheriting, isTopLevel, ownOption } from '../../api/inheritance.ts'
import type { Value } from '../../api/item.ts'
import { missingCollection, readPlace, type Moment } from '../../api/place.ts'
import { isStandardOutput } from '../../files/standard-output.ts'
import { callOf, openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { momentOption } from '../../options/moment.ts'
import { withProgress } from '../../terminal/progress.ts'

interface Options {
  url: string
  format: 'json' | 'yaml'
  at?: Moment
  own?: true
  nest?: true
  text?: true
}

export default function exportFiles (command: Command): void {
  addNodeOptions(command)
    .description('Saves the own and the inherited values of a collection as files that `changewell import` reads.')
    .addArgument(collectionArgument())
    .argument('<path>', `A new folder with one file for each key, a ${extensions} file for all keys, or - for standard output`)
    .addOption(new Option('--format <format>', 'Format of the files in a folder, or of standard output').choices(['json', 'yaml']).default('json'))
    .option('--text', 'In a folder, write each string as a text file with the name of its key')
    .option('--nest', 'In a single file, make nested objects from dotted keys, such as db.port')
    .addOption(momentOption('--at <time>', 'Save the values at an earlier revision or time'))
    .addOption(ownOption())
    .action(run)
    .addHelpText('after', `
Examples:
  changewell export acme/web config
  changewell export acme/web config --text
  changewell export acme/web web.yaml --nest
  changewell export acme/web - --format yaml --at yesterday`)
}

async function run (target: Target, path: string, options: Options, command: Command): Promise<void> {
  const { url, at, own, ...style } = options
  if (command.getOptionValueSource('format') === 'cli' && (formatOf(path) ?? style.format) !== style.format) {
    printWarning(`--format is ignored, because the name ${path} determines the format`)
  }
  const send = await openStreamCall(url)
  const warnings = new FaultList()
  let [count, inherited, temporary] = [0, 0, 0]
  async function * values (update: (count: number) => void): AsyncGenerator<Value> {
    let exists = false
    for await (const { value } of readPlace(inheriting(send, own ?? isTopLevel(target.tenant)), target, at)) {
      exists = true
      if (value === undefined) continue
      if (value.from !== undefined) inherited++
      if (isTemporary(value)) temporary++
      yield value
      update(++count)
    }
    if (!exists) throw await missingCollection(callOf(send), target, at === undefined ? 'has' : 'had')
  }
  const warn = (warning: string): void => warnings.add(warning)
  await withProgress({ label: 'exporting', unit: 'keys', total: null }, (update) => writeFiles(path, values(update), { ...style, warn }))
    .catch((error: unknown) => { throw explainPathFailure(error, path) })
  if (warnings.count > 0) for (const warning of warnings.text.split('\n')) printWarning(warning)
  if (inherited > 0) {
    printWarning(`${inherited} of the keys ${inherited === 1 ? 'is' : 'are'} inherited. An import would turn them into overrides. To leave them out, add --own`)
  }
  if (temporary > 0) printWarning(`${temporary} of the keys ${temporary === 1 ? 'expires' : 'expire'}. An import would make them permanent`)
  if (!isStandardOutput(path)) stdout.write(`Saved ${numberText(count)} keys in ${path}.\n`)
}

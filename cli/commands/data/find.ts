import { stdout } from 'node:process'
import type { Command } from 'commander'
import { RawJson } from '../../../model/json/raw-json.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { inheriting, isTopLevel, ownOption } from '../../api/inheritance.ts'
import { findPastSubtree, findSubtree, meaningsOf, readSubtree, type Moment } from '../../api/subtree.ts'
import { toJsonText } from '../../api/raw-json.ts'
import { placeArgument } from '../../options/arguments.ts'
import { callOf, openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { momentOption } from '../../options/moment.ts'
import { shownValue } from '../../../model/sealed/format.ts'

export default function find (command: Command): void {
  addNodeOptions(command)
    .description('Finds keys by a text in their names and values. Ignores the difference between upper and lower case. ' +
      'Lists a shared value once, with the collection that shares it.')
    .argument('<text>', 'Text to find. Values are searched as JSON text.')
    .addArgument(placeArgument())
    .addOption(momentOption('--at <time>', 'Search the data at an earlier revision or time'))
    .addOption(ownOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell find timeoutMs acme
  changewell find db-1.example.com acme/web/config --at yesterday`)
}

async function run (
  text: string, name: string, { url, at, own, json }: { url: string, at?: Moment, own?: true, json?: true }
): Promise<void> {
  const send = await openStreamCall(url)
  const place = at === undefined
    ? await findSubtree(callOf(send), name, { collections: callOf(inheriting(send, own)) })
    : await findPastSubtree(inheriting(send, own), meaningsOf(name), at)
  if (place === null) throw new ExplainedError(`at that time, there was no tenant or collection ${name}.`)
  const wanted = text.toLowerCase()
  const found: Array<{ tenant: string, collection: string, key: string, data: RawJson }> = []
  let top: string | undefined
  const items = readSubtree(inheriting(send, own ?? isTopLevel(place.tenant)), place, at)
  for await (const { tenant, collection, value } of items) {
    top ??= tenant
    if (value === undefined || (value.from !== undefined && tenant !== top)) continue
    const { key, data } = value
    // A short text can occur in any ciphertext.
    if (![`${collection!}/${key}`, shownValue(data.toString())].some((part) => part.toLowerCase().includes(wanted))) continue
    found.push({ tenant: value.from ?? tenant, collection: collection!, key, data: new RawJson(data) })
  }
  if (json) {
    stdout.write(`{"keys":[${found.map(toJsonText).join()}]}\n`)
    return
  }
  printRows(['COLLECTION', 'KEY', 'VALUE'], found.map(({ tenant, collection, key, data }) => (
    [`${tenant}/${collection.replaceAll('/', '%2F')}`, key, stdout.isTTY ? from(shownValue(data.bytes.toString()), wanted) : data.bytes.toString()])))
}

/** Removes the start of a long value if necessary, so that the table shows the found text. */
function from (value: string, wanted: string): string {
  const at = value.toLowerCase().indexOf(wanted)
  return at > 20 ? `…${value.slice(at - 10)}` : value
}

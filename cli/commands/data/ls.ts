import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Key } from '../../../presentation/responses.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { timeText } from '../../terminal/time.ts'
import type { Target } from '../../api/target.ts'
import { inheriting, originFilter, ownOption, type Origin } from '../../api/inheritance.ts'
import { readList, toJsonText } from '../../api/raw-json.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { momentOption } from '../../options/moment.ts'
import type { Moment } from '../../api/subtree.ts'
import { collectionPath } from '../../api/paths.ts'
import { endText, isTemporary } from '../../terminal/expiry.ts'
import { shownValue } from '../../../model/sealed/format.ts'
import { sealedBy } from '../../sealing/sealed-by.ts'

interface Options {
  url: string
  prefix: string
  at?: Moment
  own?: true
  json?: true
}

export default function ls (command: Command): void {
  addNodeOptions(command)
    .description('Lists the own and the inherited keys of a collection. A terminal also shows the values, their sources and when they expire. Otherwise, each line contains only one key.')
    .addArgument(collectionArgument())
    .option('--prefix <text>', 'List only keys that start with this text', '')
    .addOption(momentOption('--at <time>', 'List the keys and values at an earlier revision or time'))
    .addOption(ownOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell ls acme/web/config
  changewell ls acme/web/config --prefix eu/
  changewell ls acme/web/config --at 14:00
  changewell ls acme/web/config --json | jq '.keys[] | select(.data.timeoutMs > 100) | .key'`)
}

async function run (target: Target, { url, prefix, at, own, json }: Options): Promise<void> {
  // `isTTY` is undefined if standard output is not a terminal.
  const needsValues = Boolean(json ?? stdout.isTTY)
  const send = await openStreamCall(url)
  const keys: Array<Key<RawJson>> = []
  const query = { prefix, values: String(needsValues), ...at }
  const withOrigin = await originFilter(send, target.tenant)
  for await (const key of readList<Key<RawJson>>(inheriting(send, own), `${collectionPath(target)}/keys`, query)) keys.push(withOrigin(key))
  if (json) {
    stdout.write(`{"keys":[${keys.map(toJsonText).join()}]}\n`)
  } else if (stdout.isTTY) {
    const authors = await sealedBy(send, keys)
    const hasSources = keys.some(({ from }) => from !== undefined)
    const hasEnds = keys.some(isTemporary)
    const endOf = (value: Key): string => (
      at === undefined || value.expiresAt === undefined ? endText(value) : timeText(value.expiresAt))
    const optional = [...hasEnds ? ['EXPIRES'] : [], ...hasSources ? ['SOURCE'] : [], ...authors.size > 0 ? ['SEALED BY'] : []]
    printRows(['KEY', 'REVISION', 'CHANGED', ...optional, 'VALUE'], keys.map((value) => [
      value.key, String(value.revision), timeText(value.timestamp),
      ...hasEnds ? [endOf(value)] : [],
      ...hasSources ? [sourceOf(value)] : [],
      ...authors.size > 0 ? [authors.get(value.revision) ?? ''] : [],
      shownValue(value.data!.bytes.toString()),
    ]))
  } else {
    for (const { key } of keys) stdout.write(`${key}\n`)
  }
}

function sourceOf ({ from, overrides }: Origin): string {
  if (overrides !== undefined) return `overrides ${overrides}`
  return from === undefined ? 'own' : `from ${from}`
}

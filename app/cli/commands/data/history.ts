import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Change, KeyHistory } from '../../../../presentation/responses.ts'
import type { RawJson } from '../../../../model/json/raw-json.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { describeTexts } from '../../terminal/line-differences.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { reviewText } from '../../terminal/review-text.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { timeText } from '../../terminal/time.ts'
import { keyWords, type Target } from '../../api/target.ts'
import { findSource, ownOption } from '../../api/inheritance.ts'
import { meaningsOf } from '../../api/place.ts'
import { readJson, toJsonText } from '../../api/raw-json.ts'
import { startOf, valueChanges } from '../../terminal/value-differences.ts'
import { integerOption, placeArgument } from '../../options/arguments.ts'
import { openStreamCall, RejectedError, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { keyPath } from '../../api/paths.ts'
import { expiryNote, isTemporary, withNote } from '../../terminal/expiry.ts'
import { describePromotion } from '../../writes/listed-changes.ts'
import { printLog, type Options } from './log.ts'

type Version = Change<RawJson>

export default function history (command: Command): void {
  addNodeOptions(command)
    .description('Lists the changes of a tenant, a collection or a key, newest first, with their authors, messages and differences.')
    .addArgument(placeArgument())
    .argument('[key]', 'List only the changes of this key of the collection')
    .addOption(integerOption('--limit <number>', 1, 1_000_000, 'Maximum number of writes, or of changes of a key').default(20))
    .option('--inherit', 'Include the changes of ancestors that reached the tenant. This is the default on a terminal, without --json.')
    .addOption(ownOption().conflicts('inherit'))
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell history acme/web
  changewell history acme/web/config --limit 5
  changewell history acme/web --inherit --json
  changewell history acme/web/config http
  changewell history acme/web/config http --limit 1 --json`)
}

async function run (name: string, key: string | undefined, options: Options, command: Command): Promise<void> {
  if (key === undefined) return printLog(name, options)
  if (options.inherit) command.error('--inherit lists the changes of a tenant or a collection. Remove the key.')
  const [, target] = meaningsOf(name)
  if (!target?.collection) command.error('a key needs a tenant and a collection, such as acme/web.')
  await printKeyHistory(target as Target, key, options)
}

async function printKeyHistory (target: Target, key: string, { url, limit, json }: Options): Promise<void> {
  const send = await openStreamCall(url)
  // Reads one more change, because each listed change is compared with the previous change.
  const changes = await readNewest(send, `${keyPath(target, key)}/history`, limit + 1).catch(async (error: unknown) => {
    const isMissing = error instanceof RejectedError && error.problem.status === 404
    const from = isMissing ? await findSource(send, target, key) : undefined
    if (from === undefined) throw error
    throw new ExplainedError(`${target.tenant} inherits the key ${key} from ${from}. Run: changewell history ${keyWords({ ...target, tenant: from }, key)}`)
  })
  const listed = changes.slice(0, limit)
  if (json) {
    stdout.write(`{"changes":[${listed.map(toJsonText).join()}]}\n`)
    return
  }
  const described = listed.map((change, index) => describe(change, changes[index + 1]))
  const rows = listed.map((change, index) => (
    [String(change.revision), timeText(change.timestamp), shownAuthor(change.author, change) ?? '', messageOf(change),
      withNote(described[index]!.cell, noteOf(change, changes[index + 1]))]))
  printRows(['REVISION', 'TIME', 'AUTHOR', 'MESSAGE', 'CHANGE'], rows, described.map(({ details = '' }) => details))
}

function noteOf (change: Version, previous: Version | undefined): string | undefined {
  const replacesTemporary = change.data !== undefined && previous?.data !== undefined && isTemporary(previous)
  return expiryNote(change, change.data === undefined) ?? (replacesTemporary ? 'permanent' : undefined)
}

function messageOf (change: Version): string {
  const { message = '', promotedFrom } = change
  const notes = [promotedFrom && describePromotion(promotedFrom), reviewText(change)]
    .filter((note) => note !== undefined)
  return notes.length === 0 ? message : `${message} (${notes.join(', ')})`.trimStart()
}

function describe ({ data }: Version, previous: Version | undefined): { cell: string, details?: string } {
  if (data === undefined) return { cell: 'deleted' }
  if (previous?.data === undefined) return { cell: startOf(data.bytes.toString()) }
  const { lines, texts } = valueChanges(previous.data.bytes, data.bytes, Boolean(stdout.isTTY))
  const parts = [...lines, ...texts.map(({ name }) => `${name === '' ? '' : `${name}: `}text changed`)]
  return { cell: parts.join(', ') || 'same value', details: describeTexts(texts) }
}

/** Returns the newest changes of a key, newest first. */
async function readNewest (send: StreamCall, path: string, limit: number): Promise<Version[]> {
  const changes: Version[] = []
  for (let before: number | null | undefined; before !== null && changes.length < limit;) {
    const query = new URLSearchParams(before === undefined ? {} : { before: String(before) })
    const page: KeyHistory<RawJson> = await readJson(send, `${path}?${query}`)
    changes.push(...page.changes)
    before = page.next
  }
  return changes.slice(0, limit)
}

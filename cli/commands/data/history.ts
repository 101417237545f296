import { stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type { Command } from 'commander'
import type { Caller, Change, KeyHistory } from '../../../presentation/responses.ts'
import { commitLink, withCommitLink } from '../../../presentation/commit-text.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { patternCovers } from '../../../model/tenant-pattern.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { describeTexts } from '../../terminal/line-differences.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { timeText } from '../../terminal/time.ts'
import { ReviewRecords } from '../../api/review-records.ts'
import type { Target } from '../../api/target.ts'
import { findSource, ownOption } from '../../api/inheritance.ts'
import { meaningsOf } from '../../api/subtree.ts'
import { readJson, toJsonText } from '../../api/raw-json.ts'
import { startOf, valueChanges } from '../../terminal/value-differences.ts'
import { integerOption, placeArgument } from '../../options/arguments.ts'
import { nullIfRefused, openStreamCall, RejectedError, type StreamCall } from '../../api/call.ts'
import { momentOption } from '../../options/moment.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import type { HistoryPage } from '../../api/history-pages.ts'
import { keyPath, tenantPath } from '../../api/paths.ts'
import { expiryNote, isTemporary, withNote } from '../../terminal/expiry.ts'
import { inheritanceNote } from '../../writes/change-line.ts'
import { describePromotion, parseWithChanges } from '../../writes/listed-changes.ts'
import { commandLine, repeatedFlags } from './history-hints.ts'
import { isForScripts, printLog, type Options } from './log.ts'

type Version = Change<RawJson>

export default function history (command: Command): void {
  // The hook of `addNodeOptions` replaces the given URL.
  command.hook('preAction', () => { command.setOptionValue('flags', repeatedFlags(command.opts())) })
  addNodeOptions(command)
    .description('Lists the changes of a tenant, a collection or a key, newest first, with their authors, messages and differences.')
    .addArgument(placeArgument())
    .argument('[key]', 'List only the changes of this key of the collection')
    .addOption(integerOption('--limit <number>', 1, 1_000_000, 'Maximum number of writes, or of changes of a key. With --since, there is no default.').default(20))
    .addOption(momentOption('--since <time>', 'List the changes of the last 30m or 1h, with running and aborted rollouts, or those after a revision or time'))
    .option('--inherit', 'Include the changes of ancestors that reached the tenant. This is the default with --since, and on a terminal without --json.')
    .addOption(ownOption().conflicts('inherit'))
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell history acme/web
  changewell history acme/web --since 1h
  changewell history acme/web/config http
  changewell history acme/web/config http --limit 1 --json`)
}

async function run (name: string, key: string | undefined, options: Options, command: Command): Promise<void> {
  if (options.since !== undefined && command.getOptionValueSource('limit') === 'default') options.limit = Infinity
  if (key === undefined) return printLog(name, options)
  if (options.inherit) command.error('--inherit lists the changes of a tenant or a collection. Remove the key.')
  const [, target] = meaningsOf(name)
  if (!target?.collection) command.error('a key needs a tenant and a collection, such as acme/web.')
  await printKeyHistory(target as Target, key, options)
}

async function printKeyHistory (target: Target, key: string, options: Options): Promise<void> {
  const { url, limit, since, json, flags } = options
  const isInPeriod = ({ revision, timestamp }: Version): boolean => since === undefined ||
    ('at' in since ? Date.parse(timestamp) > Date.parse(since.at) : revision > Number(since.revision))
  const send = await openStreamCall(url)
  // Reads one more change, because each listed change is compared with the previous change.
  const changes = await readNewest(send, `${keyPath(target, key)}/history`, limit + 1, isInPeriod).catch(async (error: unknown) => {
    const isMissing = error instanceof RejectedError && error.problem.status === 404
    const from = isMissing ? await findSource(send, target, key) : undefined
    if (from === undefined) throw error
    const { read } = await readJson<Caller>(send, '/whoami')
    const place = (tenant: string): string => `${tenant}/${target.collection.replaceAll('/', '%2F')}`
    const command = read.some((pattern) => patternCovers(pattern, from))
      ? commandLine(['history'], flags ?? [], [place(from), key])
      : commandLine(['history', '--inherit'], flags ?? [], [place(target.tenant)])
    throw new ExplainedError(`${target.tenant} inherits the key ${key} from ${from}.${command === undefined ? '' : ` Run: ${command}`}`)
  })
  const listed = changes.slice(0, limit).filter(isInPeriod)
  if (json) {
    stdout.write(`{"changes":[${listed.map(toJsonText).join()}]}\n`)
    return
  }
  const described = listed.map((change, index) => describe(change, changes[index + 1]))
  for (const [index, change] of listed.entries()) {
    if (change.data !== undefined || isForScripts(options)) continue
    described[index] = { cell: withNote('deleted', await readInheritanceNote(send, target, change)) }
  }
  const records = new ReviewRecords(send)
  const messages: string[] = []
  for (const [index, change] of listed.entries()) {
    const message = messageOf(change, await records.describe(change))
    const link = commitLink(change)
    // In a table, a link would leave no room for the change.
    messages.push(stdout.isTTY ? message : withCommitLink(message, change))
    if (link !== undefined) described[index]!.details = `    ${link}\n${described[index]!.details ?? ''}`
  }
  const rows = listed.map((change, index) => (
    [String(change.revision), timeText(change.timestamp), shownAuthor(change.author, change) ?? '', messages[index]!,
      withNote(described[index]!.cell, noteOf(change, changes[index + 1]))]))
  printRows(['REVISION', 'TIME', 'AUTHOR', 'MESSAGE', 'CHANGE'], rows, described.map(({ details = '' }) => details))
}

/** Only the history of the tenant has the value that applies again after a deletion. */
async function readInheritanceNote (
  send: StreamCall, target: Target, { revision }: Version
): Promise<string | undefined> {
  const query = new URLSearchParams({ collection: target.collection, inherit: 'true', before: String(revision + 1), limit: '1' })
  const response = await send('GET', `${tenantPath(target.tenant)}/history?${query}`).catch(nullIfRefused)
  const [change] = response === null ? [] : parseWithChanges<HistoryPage>(await buffer(response.body)).changes
  return change?.revision === revision ? inheritanceNote(change) : undefined
}

function noteOf (change: Version, previous: Version | undefined): string | undefined {
  const replacesTemporary = change.data !== undefined && previous?.data !== undefined && isTemporary(previous)
  return expiryNote(change, change.data === undefined) ?? (replacesTemporary ? 'permanent' : undefined)
}

function messageOf ({ message = '', promotedFrom }: Version, review: string | undefined): string {
  const notes = [promotedFrom && describePromotion(promotedFrom), review]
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

/** Returns the newest changes of a key, newest first. Ends with the page that leaves the period. */
async function readNewest (
  send: StreamCall, path: string, limit: number, isInPeriod: (change: Version) => boolean
): Promise<Version[]> {
  const changes: Version[] = []
  for (let before: number | null | undefined; before !== null && changes.length < limit;) {
    const query = new URLSearchParams(before === undefined ? {} : { before: String(before) })
    const page: KeyHistory<RawJson> = await readJson(send, `${path}?${query}`)
    changes.push(...page.changes)
    before = page.changes.every(isInPeriod) ? page.next : null
  }
  return changes.slice(0, limit)
}

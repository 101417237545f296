import { stderr, stdout } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { Review } from '../../../model/access.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { authorText, bypassText, type Responsible } from '../../../presentation/author-text.ts'
import { splitMembers } from '../../../model/json/envelope.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { inLine } from '../../terminal/guard.ts'
import { timeText } from '../../terminal/time.ts'
import { follow, type Position } from '../../api/follow.ts'
import { ownOption } from '../../api/inheritance.ts'
import { nameOf } from '../../api/item.ts'
import { readPosition, savePosition, type SavedPosition } from '../../files/position-file.ts'
import { runUntilSuccess } from '../../processes/run-script.ts'
import { placeArgument } from '../../options/arguments.ts'
import { addWithholdOption } from '../../processes/withhold-credentials.ts'
import { RejectedError } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { expiryNote, type Expiry } from '../../terminal/expiry.ts'
import { shownValue } from '../../../model/sealed/format.ts'
import { reviewText } from '../../terminal/review-text.ts'
import { followNotices } from './notices/follow-notices.ts'
import { jsonOf, linkOf, summaryOf } from './notices/notice.ts'

interface Options {
  url: string
  exec?: string
  position?: string
  inherit?: true
  own?: true
  json?: true
  writes?: true
  brief?: true
  consoleUrl?: string
}

interface Output extends SavedPosition {
  /** Ends with a line break. Null if only the position has advanced. */
  text: string | null
}

/** While no change matches, the position file is updated at most once in this interval. */
const saveMs = 10_000

export default function watch (command: Command): void {
  addWithholdOption(addNodeOptions(command))
    .description('Prints each new change of a tenant or collection, or runs a script for it. Reconnects after errors. ' +
      'The changes of a collection include those of inherited values.')
    .addArgument(placeArgument())
    .option('--writes', 'Instead of each change, deliver one message for each write, and for each event of a proposal or rollout')
    .addOption(new Option('--brief', 'Like --writes, for a chat: only the start, the end and the trouble of a rollout, ' +
      'and also freezes, failing programs and changes from Git that are left out').implies({ writes: true }))
    .option('--console-url <url>', 'With --writes, the address of the console for links (default: the first URL of --url)', parseConsoleUrl)
    .option('--exec <script>', 'Run this shell command for each change, with the change as JSON on standard input. ' +
      'If the command fails, it is repeated until it succeeds.')
    .option('--position <file>', 'Save the position in this file after each change, and continue there after a restart')
    .addOption(new Option('--inherit', 'For a tenant, include the changes of inherited values instead of those of child tenants').conflicts('own'))
    .addOption(ownOption())
    .option('--json', 'Print each change as a line of JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell watch acme/web
  changewell watch acme/web/config --json | jq --unbuffered .key
  changewell watch acme/production --inherit
  changewell watch acme/web --exec ./reload.sh --position reload.position
  changewell watch acme --brief --exec ./notify.sh --position notify.position`)
}

function parseConsoleUrl (text: string): string {
  if (/^https?:\/\/[^@?#]+(#.*)?$/.test(text) && URL.canParse(text)) return new URL(text.split('#')[0]!).href
  throw new InvalidArgumentError('Write a URL without a password or a query, such as https://config.example.com.')
}

async function run (name: string, options: Options, command: Command): Promise<void> {
  const { exec, position: path, writes } = options
  if (options.consoleUrl !== undefined && !writes) command.error('--console-url needs --writes.')
  const saved = path === undefined ? null : await readPosition(path, name)
  let savedAt = -Infinity
  let isStarted = false
  try {
    for await (const { text, ...position } of (writes ? noticeOutputs : changeOutputs)(name, saved, options)) {
      if (!isStarted) {
        const { revision } = saved ?? position
        stderr.write(`Watching ${name} after revision ${revision}. Press Ctrl-C to stop.\n`)
        isStarted = true
      }
      if (text !== null && exec !== undefined) await runUntilSuccess(exec, Buffer.from(text))
      else if (text !== null) await print(text)
      if (path === undefined || (text === null && performance.now() - savedAt < saveMs)) continue
      await savePosition(path, name, position)
      savedAt = performance.now()
    }
  } catch (error) {
    const status = error instanceof RejectedError ? error.problem.status : undefined
    if (status === 404) throw new ExplainedError(`${name} was deleted.`)
    if (status !== 410 || path === undefined) throw error
    throw new ExplainedError(`${(error as Error).message} To continue with new changes, delete ${path}.`)
  }
}

/** Waits for a slow reader. Otherwise, the position would pass a text that is only in the memory of this process. */
async function print (text: string): Promise<void> {
  await new Promise((resolve) => stdout.write(text, resolve))
}

async function * changeOutputs (name: string, saved: Position | null, options: Options): AsyncGenerator<Output> {
  const { url, exec, inherit, own, json = exec !== undefined } = options
  for await (const { change, ...position } of follow(url, name, saved, { inherits: own ? false : inherit })) {
    yield { ...position, text: change && (json ? `${change.toString()}\n` : describe(change)) }
  }
}

async function * noticeOutputs (name: string, saved: SavedPosition | null, options: Options): AsyncGenerator<Output> {
  const { url, exec, inherit, own, json = exec !== undefined, consoleUrl = url.split(',')[0]!.trim() } = options
  for await (const { notice, ...position } of followNotices(url, name, saved, own ? false : inherit, options.brief)) {
    if (notice === null) yield { ...position, text: null }
    else if (json) yield { ...position, text: `${jsonOf(notice, consoleUrl)}\n` }
    else yield { ...position, text: `${timeText(notice.timestamp)}  ${summaryOf(notice)}\n${linkOf(notice, consoleUrl)}\n\n` }
  }
}

/** Returns a line such as `2026-12-16 18:23:03.120  put  acme/web/config/http  {"timeoutMs":250}`. */
function describe (change: Buffer): string {
  const fields = JSON.parse(change.toString()) as Record<string, string> & Expiry & Responsible & Review
  const { timestamp, type, tenant = '', collection, key, from } = fields
  const notes = [from === undefined ? undefined : `from ${from}`, expiryNote(fields, type === 'delete')].filter((note) => note !== undefined)
  if (stdout.isTTY && fields.author !== undefined) notes.push(inLine(`by ${authorText(fields.author, fields)}`))
  const review = stdout.isTTY ? reviewText(fields, 'proposal or rollout') : bypassText(fields)
  if (review !== undefined) notes.push(escapeLine(review))
  const json = splitMembers(change)!.get('data')?.toString() ?? ''
  const data = stdout.isTTY ? shownValue(json) : json
  return `${[timeText(timestamp!), type, nameOf(tenant, collection, key), data, ...notes].join(stdout.isTTY ? '  ' : '\t').trimEnd()}\n`
}

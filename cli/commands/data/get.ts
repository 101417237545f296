import { stderr, stdout } from 'node:process'
import { Option, type Command } from 'commander'
import { textOfValue } from '../../../model/json/text-value.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Target } from '../../api/target.ts'
import { inheriting, originFilter, ownOption, type EffectiveValue } from '../../api/inheritance.ts'
import { readJson, toJsonText } from '../../api/raw-json.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { momentOption } from '../../options/moment.ts'
import type { Moment } from '../../api/subtree.ts'
import { keyPath } from '../../api/paths.ts'
import { endText, isTemporary, returnText } from '../../terminal/expiry.ts'
import { isSealed, shownValue } from '../../../model/sealed/format.ts'
import { RawJson } from '../../../model/json/raw-json.ts'
import { Opener, unsealOption, type UnsealOptions } from '../../sealing/opener.ts'
import { sealedBy } from '../../sealing/sealed-by.ts'
import { timeText } from '../../terminal/time.ts'

interface Options extends UnsealOptions {
  url: string
  at?: Moment
  consistency?: string
  json?: true
  raw?: true
  own?: true
}

export default function get (command: Command): void {
  addNodeOptions(command)
    .description('Prints the value of a key exactly as it is stored, as JSON on one line. The value can be inherited.')
    .addArgument(collectionArgument())
    .argument('<key>', 'Name of the key')
    .addOption(momentOption('--at <time>', 'Print the value at an earlier revision or time'))
    .addOption(new Option('--consistency <level>', 'With local, read the copy on the node, which needs no leader but may be stale')
      .choices(['linearizable', 'local']))
    .addOption(new Option('--raw', 'Print a text value byte for byte, without quotes, escapes or an added line end').conflicts('json'))
    .addOption(ownOption())
    .addOption(unsealOption())
    .option('--json', 'Also print the revision and the time of the last change, the expiry, and the source of an inherited or overriding value')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell get acme/web/config http
  changewell get acme/web/config http | jq .timeoutMs
  changewell get acme/web/config http --at yesterday
  changewell get acme/web/config nginx.conf --raw > nginx.conf`)
}

async function run (target: Target, key: string, options: Options): Promise<void> {
  const { url, at, consistency, json, raw, own } = options
  const opener = await Opener.of(target.collection, options)
  const send = await openStreamCall(url)
  const query = new URLSearchParams({ ...at, ...(consistency === undefined ? {} : { consistency }) })
  const path = `${keyPath(target, key)}?${query}`
  const answer = await readJson<EffectiveValue>(inheriting(send, own), path).catch((error: unknown) => {
    if (error instanceof ExplainedError) error.message = error.message.replace('consistency=local', '--consistency local')
    throw error
  })
  if (stdout.isTTY && !json && at === undefined && isTemporary(answer)) stderr.write(`This value expires ${endText(answer)}.${returnText(answer)}\n`)
  if (opener.hasKeys) answer.data = new RawJson(await opener.openBytes(key, answer.data.bytes))
  const stored = answer.data.bytes
  if (stdout.isTTY && !json && !raw && isSealed(stored)) {
    const author = (await sealedBy(send, [answer])).get(answer.revision)
    const notes = [...author === undefined ? [] : [`by ${author}`], timeText(answer.timestamp)]
    return void stdout.write(`${shownValue(stored.toString())} (${notes.join(', ')})\n`)
  }
  if (raw && isSealed(stored)) throw new ExplainedError('the value is sealed. To open it, add --unseal with the file of a private key.')
  const value = json ? Buffer.from(toJsonText((await originFilter(send, target.tenant))(answer))) : stored
  if (!raw) return void stdout.write(Buffer.concat([value, Buffer.from('\n')]))
  const text = textOfValue(value)
  if (text === null) throw new ExplainedError('the value is not a text. To print it as JSON, omit --raw.')
  stdout.write(text)
}

import { existsSync } from 'node:fs'
import { stderr } from 'node:process'
import { Option, type Command } from 'commander'
import { addWaitOptions } from '../../writes/wait.ts'
import { ifLockOption } from '../../writes/if-lock.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import { collectionArgument, integerOption, messageOption, parseLeaseId, tagOption } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { forOption, ttlOption } from '../../options/duration.ts'
import { hintAtSimilarKey } from '../../writes/similar-key-hint.ts'
import { readJson, readText } from '../../files/value-input.ts'
import { recipientsOption, type RecipientOptions } from '../../sealing/recipients.ts'
import { sealInput } from '../../sealing/seal-input.ts'
import { checkPut } from '../../sealing/check-put.ts'
import { openStreamCall } from '../../api/call.ts'
import { findEffective, isTopLevel } from '../../api/inheritance.ts'
import { isObject } from '../../tree/dropped-fields.ts'
import { printFindings } from '../../sealing/check-values.ts'
import { checkOverrides } from '../../tree/check-overrides.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, dryRunOption, type WriteOptions } from '../../writes/write-options.ts'
import type { WritePlan } from '../../api/write-plan.ts'
import { KeyWrite } from '../../writes/key-write.ts'

interface Options extends WriteOptions, RecipientOptions {
  file?: string
  text?: true
  seal?: true
}

export default function put (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Writes a key. The value is JSON. Enclose it in single quotes, so that the shell does not change it. ' +
      'The value overrides an inherited one.')
    .addArgument(collectionArgument())
    .argument('<key>', 'Name of the key')
    .argument('[value]', 'Value as JSON, or - for standard input')
    .option('-f, --file <file>', 'Read the value from this JSON, YAML, TOML, .properties or .env file')
    .option('--text', 'Store the value or the file as a text, byte for byte')
    .option('--seal', 'Encrypt the value for the recipients of the tenant. Reads a text from a hidden prompt or from standard input, or reads --file.')
    .addOption(recipientsOption())
    .addOption(integerOption('--if-revision <revision>', 0, Number.MAX_SAFE_INTEGER,
      'Write only if the key is still at this revision. 0 writes only if the key does not exist.'))
    .addOption(ifLockOption())
    .addOption(forOption())
    .addOption(ttlOption('Delete the key after this TTL, such as 30m. A later put without a TTL makes the key permanent.'))
    .addOption(new Option('--lease <id>', 'Delete the key when this lease ends').argParser(parseLeaseId).conflicts('ttl'))
    .addOption(tagOption())
    .addOption(messageOption())
    .addOption(dryRunOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell put acme/web/config http '{"timeoutMs":250}'
  changewell put acme/web/config nginx.conf --text -f nginx.conf
  changewell put acme/web/config http -f http.yaml --if-revision 6 -m 'Fix the timeout'
  changewell put acme/web/config logLevel '"debug"' --for 30m
  changewell put acme/web/config banner --text 'Back soon' --ttl 1h
  changewell put acme/config http '{"timeoutMs":300}' --dry-run
  changewell put acme/web/env DB_PASSWORD --seal
  changewell put acme/web/env WORKERS 8 --stages 5%:10m,25%:30m
  changewell put acme/web/env WORKERS 2 --emergency 'database overloaded'
  jq .http settings.json | changewell put acme/web/config http -`)
}

async function run (
  target: Target, key: string, argument: string | undefined, options: Options, command: Command
): Promise<void> {
  if (options.recipients && !options.seal) command.error('--recipients needs --seal')
  const data = options.seal
    ? await sealInput(target, key, argument, options)
    : await readPlain(key, argument, options, command)
  await checkPut(options.url, target, key, data)
  if (stderr.isTTY && isObject(data) && await isOverride(target, key, options)) {
    printFindings(await checkOverrides(options.url, target, [{ key, data }]))
  }
  await hintAtSimilarKey(target, key, options)
  await sendWrite(planPut(target, key, data, options), options)
}

function planPut (target: Target, key: string, data: Buffer, options: Options): WritePlan {
  const keyWrite = new KeyWrite(target, key, options)
  const value = { data, ifRevision: options.ifRevision }
  return {
    tenants: [target.tenant],
    preview: async (mode) => {
      await keyWrite.warnIfMadePermanent()
      await keyWrite.preview(value, mode)
    },
    write: () => keyWrite.put(value),
    submit: async (mode) => {
      await keyWrite.warnIfMadePermanent()
      return await keyWrite.submit(value, mode)
    },
  }
}

/** One small request, so that other writes need no snapshot of the collection. */
async function isOverride (target: Target, key: string, { url }: Options): Promise<boolean> {
  if (isTopLevel(target.tenant)) return false
  return (await findEffective(await openStreamCall(url), target, key))?.from !== undefined
}

async function readPlain (
  key: string, argument: string | undefined, options: Options, command: Command
): Promise<Buffer> {
  const { file, text } = options
  if (argument === undefined && file === undefined) command.error(`missing value. Add it as ${text ? 'text' : 'JSON'}, or use --file.`)
  if (argument !== undefined && file !== undefined) command.error('set either a value or --file')
  if (text && argument !== undefined && existsSync(argument)) {
    printWarning(`the value is the text ${JSON.stringify(argument)}. To store the file with this name, add --file.`)
  }
  return text ? await readText({ argument, file }) : await readJson({ argument, file, key }, 'value')
}

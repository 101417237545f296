import { stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import { Argument, InvalidArgumentError, type Command } from 'commander'
import type { Key, SchemaList } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { splitMembers } from '../../../model/json/envelope.ts'
import { indentJson } from '../../../model/json/json-text.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { matchesPattern, prefixOfPattern, validatePattern } from '../../../model/key-pattern.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import { collectionArgument, messageOption } from '../../options/arguments.ts'
import { openStreamCall, RejectedError } from '../../api/call.ts'
import { addNodeCommand, addNodeOptions } from '../../options/node-options.ts'
import { readJson } from '../../files/value-input.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { listViolations } from '../../failures/violations.ts'
import { collectionPath } from '../../api/paths.ts'
import { printRevision } from '../../terminal/print-revision.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printLongWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import { readList } from '../../api/raw-json.ts'
import { inferSchema } from './infer.ts'
import { schemaPath, setSchema } from '../../api/set-schema.ts'
import { lacksRoute, oldNodeTexts } from '../../api/old-node.ts'
import type { Outcome } from '../../api/write-plan.ts'
import { sendWrite } from '../../writes/send-write.ts'

interface Options {
  url: string
  json?: true
  message?: string
}

interface SetOptions extends Options {
  file?: string
  force?: true
  dryRun?: true
}

export default function schema (command: Command): void {
  command
    .usage('<command> <collection> [pattern] [options]')
    .description('Manages the JSON Schemas that the values of a collection must satisfy. ' +
      'A schema also binds the collections of the same name in all descendants of its tenant.')
    .addHelpText('afterAll', `
Examples:
  changewell schema infer acme/config http > http.schema.json
  changewell schema set acme/config http --file http.schema.json -m 'Check the timeouts'
  changewell schema set acme/config 'db.*' --file db.schema.yaml --dry-run
  changewell schema set acme/config '*.enabled' '{"type":"boolean"}'
  changewell schema ls acme/production/config
  changewell schema get acme/config http
  changewell schema rm acme/config 'db.*'`)

  addNodeCommand(command, 'ls', 'List the schemas that bind a collection, including those of ancestors', true)
    .alias('list').addArgument(collectionArgument()).action(list)
  withPattern(addNodeCommand(command, 'get', 'Print a schema')).action(get)
  withPattern(addNodeCommand(command, 'set', 'Set a schema. Fails if existing values violate it.'))
    .argument('[schema]', 'Schema as JSON, or - for standard input')
    .option('-f, --file <file>', 'Read the schema from this JSON or YAML file')
    .option('--force', 'Set the schema even if existing values violate it')
    .option('-n, --dry-run', 'Only check the schema and the existing values')
    .addOption(messageOption())
    .action(set)
  withPattern(addNodeCommand(command, 'rm', 'Remove a schema')).alias('delete').addOption(messageOption()).action(remove)
  withPattern(addNodeOptions(command.command('infer').description('Print a schema that fits the current values, as a start for your own')))
    .action(infer)
}

function withPattern (command: Command): Command {
  const pattern = new Argument('<pattern>', 'A key, or a pattern in which * matches any characters. Enclose it in single quotes.')
  return command.addArgument(collectionArgument()).addArgument(pattern.argParser((text) => {
    const fault = validatePattern(text)
    if (fault !== null) throw new InvalidArgumentError(`The pattern ${fault}.`)
    return text
  }))
}

async function list (target: Target, { url, json }: Options): Promise<void> {
  const send = await openStreamCall(url)
  const text = (await buffer((await send('GET', `${collectionPath(target)}/schemas`).catch(explain(target))).body)).toString()
  if (json) return void stdout.write(`${text}\n`)
  const { schemas } = JSON.parse(text) as SchemaList
  printRows(['PATTERN', 'REVISION', 'FROM'], schemas.map(({ pattern, revision, from }) => [pattern, String(revision), from]))
}

async function get (target: Target, pattern: string, { url, json }: Options): Promise<void> {
  const send = await openStreamCall(url)
  const answer = await buffer((await send('GET', schemaPath(target, pattern)).catch(explain(target))).body)
  stdout.write(`${json ? answer.toString() : indentJson(splitMembers(answer)!.get('schema')!.toString())}\n`)
}

async function set (
  target: Target, pattern: string, argument: string | undefined, options: SetOptions, command: Command
): Promise<void> {
  const { file } = options
  if ((argument === undefined) === (file === undefined)) command.error('set either a schema as JSON or --file')
  const text = (await readJson({ argument, file }, 'schema')).toString()
  if (!/^(\{|true$|false$)/.test(text)) throw new ExplainedError('a schema must be an object, such as {"type":"integer"}.', 2)
  const step = (): Promise<Outcome> => sendSchema(target, pattern, text, options)
  await sendWrite({ preview: step, write: step }, options)
}

async function sendSchema (target: Target, pattern: string, text: string, options: SetOptions): Promise<Outcome> {
  const { force, dryRun, json } = options
  const send = await openStreamCall(options.url)
  const result = await setSchema(send, target, pattern, text, options).catch(explain(target))
  // A caller without the read role can force a schema, but cannot list the violations.
  const found = force && !dryRun
    ? await setSchema(send, target, pattern, text, { force, dryRun: true }).catch(() => result)
    : result
  if (found.violations?.length) printLongWarning(`existing values violate the schema.${listViolations(found as Violations)}`)
  if (dryRun && !json) stdout.write('Nothing was written. Without --dry-run, this command sets the schema.\n')
  else printRevision(result, json)
  return { type: 'done' }
}

async function remove (target: Target, pattern: string, options: Options): Promise<void> {
  await sendWrite({ write: () => deleteSchema(target, pattern, options) }, options)
}

async function deleteSchema (target: Target, pattern: string, { url, json, message }: Options): Promise<Outcome> {
  const send = await openStreamCall(url)
  // Node.js sends the characters of a header as Latin-1.
  const headers = message === undefined ? {} : { 'changewell-message': Buffer.from(message).toString('latin1') }
  const { body } = await send('DELETE', schemaPath(target, pattern), headers).catch(explain(target))
  printRevision(JSON.parse((await buffer(body)).toString()), json)
  return { type: 'done' }
}

async function infer (target: Target, pattern: string, { url }: Options): Promise<void> {
  const query = { prefix: prefixOfPattern(pattern), values: 'true', inherit: 'true' }
  const values: string[] = []
  const keys = readList<Key<RawJson>>(await openStreamCall(url), `${collectionPath(target)}/keys`, query)
  for await (const { key, data } of keys) if (matchesPattern(pattern, key)) values.push(data!.bytes.toString())
  if (values.length === 0) {
    throw new ExplainedError(`no key matches ${shellWord(pattern)}. To list all keys, run: changewell ls ${nameOf(target)}`)
  }
  stdout.write(`${JSON.stringify(inferSchema(values), null, 2)}\n`)
}

function nameOf ({ tenant, collection }: Target): string {
  return shellWord(`${tenant}/${collection.replaceAll('/', '%2F')}`)
}

/** Replaces advice for HTTP clients. */
function explain (target: Target): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof RejectedError)) throw error
    if (lacksRoute(error)) error.message = oldNodeTexts.schemas
    if (error.code === 'SCHEMA_NOT_FOUND') {
      error.message = error.message.replace(/ List its schemas .*$/, () => ` To list the schemas and their tenants, run: changewell schema ls ${nameOf(target)}`)
    }
    throw error
  }
}

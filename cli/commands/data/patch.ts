import type { Command } from 'commander'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { readPatch, type PatchType } from '../../../model/json/patch/index.ts'
import { Problem } from '../../../model/problem.ts'
import { addWaitOptions } from '../../writes/wait.ts'
import type { Target } from '../../api/target.ts'
import { findEffective, readEffective } from '../../api/inheritance.ts'
import { collectionArgument, integerOption, messageOption, tagOption } from '../../options/arguments.ts'
import { openStreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { forOption, ttlOption } from '../../options/duration.ts'
import { readJson } from '../../files/value-input.ts'
import { assertNotSealed } from '../../sealing/assert-not-sealed.ts'
import { warnAboutValues } from '../../sealing/check-values.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, dryRunOption, type WriteOptions } from '../../writes/write-options.ts'
import type { WriteMode } from '../../api/write-plan.ts'
import { KeyWrite, type NewValue } from '../../writes/key-write.ts'
import { assertCanSubmitEdit } from '../../writes/expiry-warnings.ts'

/** The media type for the first character of a patch. */
const types: Record<string, PatchType> = { '{': 'application/merge-patch+json', '[': 'application/json-patch+json' }

export default function patch (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Changes a part of a value, atomically. An object is a JSON Merge Patch (RFC 7396): it sets its fields, and null ' +
      'removes a field. A list is a JSON Patch (RFC 6902). The result of patching an inherited value overrides the whole value.')
    .addArgument(collectionArgument())
    .argument('<key>', 'Name of the key')
    .argument('[patch]', 'Patch as JSON, or - for standard input')
    .option('-f, --file <file>', 'Read the patch from this JSON or YAML file')
    .addOption(integerOption('--if-revision <revision>', 1, Number.MAX_SAFE_INTEGER, 'Write only if the key is still at this revision'))
    .addOption(forOption())
    .addOption(ttlOption('Delete the whole key after this TTL, such as 30m. Without --for and --ttl, the key keeps its TTL or lease.'))
    .addOption(tagOption())
    .addOption(messageOption())
    .addOption(dryRunOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell patch acme/web/config http '{"timeoutMs":500,"legacy":null}'
  changewell patch acme/web/config http '[{"op":"add","path":"/hosts/-","value":"c"}]'
  changewell patch acme/web/config http '{"timeoutMs":2000}' --for 1h
  changewell patch acme/web/config http -f overrides.yaml -m 'Raise the timeout'`)
}

async function run (
  target: Target, key: string, argument: string | undefined, options: WriteOptions & { file?: string }, command: Command
): Promise<void> {
  const { url, file } = options
  if (argument === undefined && file === undefined) command.error('missing patch. Add it as JSON, or use --file.')
  if (argument !== undefined && file !== undefined) command.error('set either a patch or --file')
  const text = (await readJson({ argument, file }, 'patch')).toString()
  const type = types[text[0]!]
  if (type === undefined) throw new ExplainedError('the patch must be an object or a list. To replace the whole value, run: changewell put', 2)
  const send = await openStreamCall(url)
  // A patch would put its members beside the ciphertext, in plain text.
  const current = await findEffective(send, target, key)
  if (current !== null) assertNotSealed(current.data.bytes)
  await warnAboutValues(url, [{ type: 'put', ...target, key, data: Buffer.from(text) }])

  /** The route for patches has no dry runs, proposals and rollouts. These put the result of the patch instead. */
  async function patched (mode: WriteMode): Promise<NewValue> {
    // Another client can have changed the key since the first read.
    const stored = await readEffective(send, target, key)
    assertCanSubmitEdit(stored, options, mode)
    const { ifRevision = stored.revision } = options
    // The condition must name the value that was patched.
    if (!mode.dryRun && ifRevision !== stored.revision) {
      throw new ExplainedError(`the key ${key} is at revision ${stored.revision}, not ${ifRevision}. Nothing was written.`)
    }
    return { data: await applyPatch(type!, text, stored.data.bytes), ifRevision }
  }

  const keyWrite = new KeyWrite(target, key, options)
  await sendWrite({
    tenants: [target.tenant],
    preview: async (mode) => await keyWrite.preview(await patched(mode), mode),
    write: () => keyWrite.patch(type, text, options.ifRevision),
    submit: async (mode) => await keyWrite.submit(await patched(mode), mode),
  }, options)
}

/** The highest settings of a node. The node checks its own limits when it gets the result. */
const limits = { bytesMax: 256 * 1024 * 1024, depthMax: 10_000, operationsMax: Infinity }

async function applyPatch (type: PatchType, text: string, value: Buffer): Promise<Buffer> {
  try {
    return await (await readPatch(type, Buffer.from(text), limits)).apply(value)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    const { field, reason, limit } = error.params as Record<string, string | undefined>
    const cause = reason === undefined ? `the result exceeds ${limit}` : `${field ?? ''} ${reason}`.trimStart()
    throw new ExplainedError(`the patch cannot be applied: ${cause}. Nothing was written.`)
  }
}

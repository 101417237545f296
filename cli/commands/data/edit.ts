import { mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stderr, stdin } from 'node:process'
import type { Command } from 'commander'
import { indentJson } from '../../../model/json/json-text.ts'
import { textOfValue } from '../../../model/json/text-value.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { stagesText } from '../../../model/stage-notation.ts'
import { throwPathFailure } from '../../failures/path-failure.ts'
import { ask } from '../../terminal/ask.ts'
import { runEditor } from '../../terminal/run-editor.ts'
import { toJson } from '../../files/format.ts'
import { keyWords, type Target } from '../../api/target.ts'
import { inheritedFrom, readEffective, type EffectiveValue } from '../../api/inheritance.ts'
import { collectionArgument, messageOption, tagOption } from '../../options/arguments.ts'
import { openStreamCall, RejectedError } from '../../api/call.ts'
import { forOption } from '../../options/duration.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { textToJson } from '../../files/value-input.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { assertNotSealed } from '../../sealing/assert-not-sealed.ts'
import { warnAboutValues } from '../../sealing/check-values.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, type WriteOptions } from '../../writes/write-options.ts'
import { KeyWrite } from '../../writes/key-write.ts'
import { assertCanSubmitEdit, keepsExpiry } from '../../writes/expiry-warnings.ts'

/** A value in a temporary file. */
interface Draft {
  path: string
  isText: boolean
  /** The content of the file before the editor started. */
  original: Buffer
  /** The stored JSON text. */
  value: Buffer
}

export default function edit (command: Command): void {
  addSubmitOptions(addNodeOptions(command))
    .description('Opens a value in the editor that VISUAL or EDITOR names, and writes the result if no one else has changed the key. ' +
      'Opens a JSON string as text. An edited inherited value becomes an override. Without --for, a key keeps its TTL or lease. If the write fails, your version stays in a file.')
    .addArgument(collectionArgument())
    .argument('<key>', 'Name of the key')
    .addOption(forOption())
    .addOption(tagOption())
    .addOption(messageOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell edit acme/web/config http -m 'Raise the timeout'
  VISUAL='code --wait' changewell edit acme/web/config nginx.conf`)
}

async function run (target: Target, key: string, options: WriteOptions): Promise<void> {
  const send = await openStreamCall(options.url)
  const stored = await readEffective(send, target, key)
  assertNotSealed(stored.data.bytes)
  assertCanSubmitEdit(stored, options, options)
  // The user must know this before the work of editing, and also if the value stays unchanged.
  const pending = await PendingChanges.list(options.url, false)
  await pending.warn([{ ...target, key, inherits: inheritedFrom(stored) !== undefined }])
  // The directory is private, because values can be secrets. It survives a signal, so that saved work is not lost.
  const directory = await mkdtemp(join(tmpdir(), 'changewell-edit-'))
    .catch(throwPathFailure(tmpdir()))
  const draft = await createDraft(directory, key, stored.data.bytes)
  try {
    await editAndSave(draft, async (data) => {
      await warnAboutValues(options.url, [{ type: 'put', ...target, key, data }])
      await save(target, key, stored, data, options)
    })
  } catch (error) {
    const isUnchanged = await readFile(draft.path).then((content) => content.equals(draft.original), () => false)
    if (isUnchanged) await rm(directory, { recursive: true, force: true })
    if (isUnchanged || !(error instanceof ExplainedError)) throw error
    const attempt = { ...options, revision: stored.revision }
    throw new ExplainedError(explainFailure(error, draft, target, key, attempt))
  }
  await rm(directory, { recursive: true, force: true })
}

async function save (
  target: Target, key: string, stored: EffectiveValue, data: Buffer, options: WriteOptions
): Promise<void> {
  const keyWrite = new KeyWrite(target, key, options)
  const value = { data, ifRevision: stored.revision }
  const replacement = `[{"op":"replace","path":"","value":${data.toString()}}]`
  const outcome = await sendWrite({
    // Only a patch keeps the TTL or the lease of a key.
    write: () => keepsExpiry(stored, options)
      ? keyWrite.patch('application/json-patch+json', replacement, stored.revision)
      : keyWrite.put(value),
    submit: async (mode) => {
      assertCanSubmitEdit(stored, options, mode)
      return await keyWrite.submit(value, mode)
    },
  }, options)
  const from = inheritedFrom(stored)
  const verb = outcome.type === 'applied' ? 'now overrides' : 'will override'
  if (from !== undefined) stderr.write(`changewell: ${target.tenant} ${verb} the whole value. Changes in ${from} no longer reach it.\n`)
}

async function createDraft (directory: string, key: string, value: Buffer): Promise<Draft> {
  const text = textOfValue(value)
  // Editors choose the syntax by the name of the file.
  const name = key.replace(/[^\w.-]/g, '_').slice(-100)
  const path = join(directory, text !== null || name.endsWith('.json') ? name : `${name}.json`)
  const original = text ?? Buffer.from(`${indentJson(value.toString())}\n`)
  await writeFile(path, original).catch(throwPathFailure(path))
  return { path, isText: text !== null, original, value }
}

/** On a terminal, offers to open the editor again if the value is invalid or a hook rejects it. */
async function editAndSave (draft: Draft, save: (data: Buffer) => Promise<void>): Promise<void> {
  for (;;) {
    await runEditor(draft.path)
    let data: Buffer | null | undefined
    try {
      data = await readDraft(draft)
      if (data === null) stderr.write('The value is unchanged. Nothing was written.\n')
      else await save(data)
      return
    } catch (error) {
      const isCorrectable = data === undefined || (error instanceof RejectedError && error.problem.status === 422)
      if (!(error instanceof ExplainedError) || !isCorrectable || !stdin.isTTY) throw error
      stderr.write(`changewell: ${error.message}\n`)
      if (/^n/i.test((await ask('Edit the value again? [Y/n] ')).trim())) throw new ExplainedError('canceled, nothing was changed')
    }
  }
}

/** Returns the new value as JSON, or null if it is unchanged. */
async function readDraft ({ path, isText, original, value }: Draft): Promise<Buffer | null> {
  let content = await readFile(path).catch(throwPathFailure(path))
  // Many editors add a line end to the last line. It would change a text such as a password.
  if (isText && original.at(-1) !== 0x0a && content.at(-1) === 0x0a) {
    content = content.subarray(0, content.at(-2) === 0x0d && original.at(-1) !== 0x0d ? -2 : -1)
    // If the write fails, `put --text` must find the same bytes in the file.
    await writeFile(`${path}.new`, content).then(() => rename(`${path}.new`, path))
  }
  if (content.equals(original)) return null
  const data = isText ? await textToJson(content, path) : await toJson(content, 'json', path)
  return data.equals(value) ? null : data
}

/** Explains why the draft was not written, and how to write it. */
function explainFailure (
  error: ExplainedError, { path, isText }: Draft, target: Target, key: string,
  { revision, for: seconds, propose, stages, expect, emergency }: WriteOptions & { revision: number }
): string {
  const place = keyWords(target, key)
  const flags = [
    isText && ' --text',
    seconds !== undefined && ` --for ${seconds}s`,
    propose && ' --propose',
    stages && ` --stages ${shellWord(stagesText(stages))}`,
    expect && ` --expect ${expect.join()}`,
    emergency && ` --emergency ${shellWord(emergency)}`,
  ].filter(Boolean).join('')
  const put = (at: number): string => `changewell put ${place}${flags} -f ${shellWord(path)} --if-revision ${at}`
  if (!(error instanceof RejectedError) || error.code !== 'PRECONDITION_FAILED') {
    return `${error.message}\nYour version is in ${path}. To write it, run: ${put(revision)}`
  }
  const current = error.problem.revision!
  return `the key was ${current === 0 ? 'deleted' : 'changed'} while you edited it. Nothing was written.\n` +
    `To see the other change, run: changewell history ${place}\n` +
    `Your version is in ${path}. To write it anyway, run: ${put(current)}`
}

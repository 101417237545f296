import { existsSync } from 'node:fs'
import { stderr, stdin } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type { Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { addApplyOptions, planApply, type ApplyOptions } from '../../transfer/apply.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { FaultList } from '../../transfer/fault-list.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { addFileOptions, openFiles, type FileOptions, type Files } from '../../files/read-files.ts'
import { toMembers } from '../../files/format.ts'
import type { Target } from '../../api/target.ts'
import { openCall } from '../../api/call.ts'
import { warnIfTenant } from '../../api/subtree.ts'
import type { Item, Source, Value } from '../../api/item.ts'
import { collectionArgument } from '../../options/arguments.ts'
import { addWaitOptions, assertCanWait, type WaitOptions } from '../../writes/wait.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { addSealOptions, sealSource, type SealOptions } from '../../sealing/seal-source.ts'
import { printFindings } from '../../sealing/check-values.ts'
import { checkOverrides } from '../../tree/check-overrides.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions } from '../../writes/write-options.ts'

type Options = ApplyOptions & FileOptions & SealOptions & WaitOptions

export default function importFiles (command: Command): void {
  addSubmitOptions(addWaitOptions(addSealOptions(addFileOptions(addApplyOptions(command)))))
    .description('Writes JSON, YAML, TOML, .properties, .env and text files to a collection, and creates it and its tenants if they ' +
      'are missing. The differences are one atomic write.')
    .argument('<path>', 'A folder: each file becomes a key, such as eu/checkout for eu/checkout.json. ' +
      'A file: each member or variable becomes a key. -: a JSON object on standard input.')
    .addArgument(collectionArgument())
    .option('--in-parts', 'Write key by key if the changes exceed one atomic write: 10,000 changes or 16 MiB', false)
    .action(run)
    .addHelpText('after', `
Examples:
  changewell import config acme/web --dry-run
  changewell import config acme/web --delete --yes -m 'Release 42'
  changewell import .env acme/web --seal '*_PASSWORD'
  kubectl get configmap web -o jsonpath='{.data}' | changewell import - acme/web`)
}

async function run (path: string, target: Target, options: Options): Promise<void> {
  if (options.inParts && options.revertOnFailure) throw new ExplainedError('--revert-on-failure needs one atomic write. Remove --in-parts.', 2)
  try {
    // Earlier releases read a folder with this name.
    const { source, warnings, hidden, others } = path === '-' && !existsSync(path)
      ? await readStandardInput(target, options)
      : await openFiles(path, target, options)
    for (const warning of warnings) printWarning(warning)
    if (options.delete) await checkComplete(path, source, others)
    const ignored = [...others, ...hidden]
    if (ignored.length > 0) stderr.write(`changewell: ignored ${ignored.length} hidden files and other formats, such as ${escapeLine(ignored[0]!)}\n`)
    if (others.length > 0) stderr.write('changewell: to import the other formats and text files, add --all-files\n')
    await warnIfTenant(await openCall(options.url), target)
    // `sendWrite` would check this only after the sealing and the comparison.
    await assertCanWait(options, target.tenant)
    const otherValues = new Map<string, number>()
    const sealed = await sealSource(source, target, options)
    const values: Value[] = []
    for await (const { value } of sealed()) if (value !== undefined) values.push(value)
    printFindings(await checkOverrides(options.url, target, values))
    const onKey = (key: string, revision: number): void => { otherValues.set(key, revision) }
    await sendWrite(await planApply(sealed, { ...options, onKey, awaited: { ...target, otherValues } }), options)
  } catch (error) {
    throw explainPathFailure(error, (error as NodeJS.ErrnoException).path ?? path)
  }
}

/** Reads a JSON object as `openFiles` reads a single file. */
async function readStandardInput (target: Target, options: FileOptions): Promise<Files> {
  if (options.flatten) throw new ExplainedError('--flatten needs a file. Save the input first.', 2)
  const place = 'standard input'
  const parsing = { documents: options.documents, hasSecrets: options.seal !== undefined }
  const members = await toMembers(await buffer(stdin), 'json', place, parsing)
  if (members === null) {
    throw new ExplainedError(`${place} must contain an object, because each field becomes a key.`)
  }
  const items: Item[] = [{ place, ...target }]
  for (const [key, data] of members) items.push({ place, ...target, value: { key, data } })
  return { async * source () { yield * items }, warnings: [], hidden: [], others: [] }
}

/** Rejects a source that is probably incomplete, because --delete would delete keys by mistake. */
async function checkComplete (path: string, source: Source, others: string[]): Promise<void> {
  if (others.length > 0) {
    const faults = new FaultList()
    for (const file of others) faults.add(escapeLine(file))
    throw new ExplainedError('--delete requires that all files are .json, .yaml or .env files. ' +
      `Add --all-files, or rename, remove or hide these files (a hidden file starts with a dot):\n${faults.text}`)
  }
  for await (const { value } of source()) if (value !== undefined) return
  throw new ExplainedError(`${path} contains no values, so --delete would delete all keys of the collection. Check the path.`)
}

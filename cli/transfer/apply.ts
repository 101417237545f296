import { stderr, stdin, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Import, Submitted } from '../../presentation/responses.ts'
import { validateMessage } from '../../model/names.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { messageOption } from '../options/arguments.ts'
import { addNodeOptions } from '../options/node-options.ts'
import { confirm } from '../terminal/confirm.ts'
import { printCreations } from '../api/print-creations.ts'
import { printSkippedChecks } from '../terminal/print-skipped-checks.ts'
import {
  collectChanges, isDenied, NotAtomicError, OldNodeError, SeparateUpdatesError, ViolatedSchemaError, writeAtomically,
} from './atomic-write.ts'
import { assertUnrestricted } from './assert-unrestricted.ts'
import type { Change } from '../api/change.ts'
import { creationsOf, putsOf } from './changes.ts'
import { listUpdates, writeSchemasEarly, writeUpdates } from './collection-updates.ts'
import { compareWithCluster } from './compare-with-cluster.ts'
import type { KeyListener, MissingUpdate } from './comparison.ts'
import { describeChanges, listDifferences } from './describe.ts'
import type { Source } from '../api/item.ts'
import { PendingChanges, type Scope } from '../api/pending-changes.ts'
import { describeReach, readReach } from '../api/reach.ts'
import { writeInParts } from './write-in-parts.ts'
import { assertNoRefusedValues, checkValues, printFindings } from '../sealing/check-values.ts'
import { isSubmission, isSubmitted, type SubmitOptions } from '../api/post-write.ts'
import { printStaging } from '../terminal/staging.ts'
import { oldNodeTexts } from '../api/old-node.ts'
import type { AppliedWrite, Outcome, WriteMode, WritePlan } from '../api/write-plan.ts'

export interface ApplyOptions extends SubmitOptions {
  url: string
  dryRun?: true | undefined
  delete?: true
  yes?: true
  message?: string
  /** Only `import` has this option. For other commands, it is undefined, and large data is always written in parts. */
  inParts?: boolean
  /** Refuse values that violate the schemas of the source. Otherwise, these schemas are forced after the values. */
  checksSchemas?: boolean
  /** The source is the state of a cluster, where a value can be older than its schema. Such a schema is forced. */
  keepsOlderValues?: boolean
  /** Gets each key that is not in the atomic write, because it is unchanged or written in parts. */
  onKey?: KeyListener
  /** The data that `--wait` confirms, without the revisions of the write. Only `import` has this option. */
  awaited?: AppliedWrite
}

/** Adds the options of `planApply` to a command. */
export function addApplyOptions (command: Command): Command {
  return addNodeOptions(command)
    .option('--dry-run', 'Print the differences, and check that the cluster would accept them: + added, ~ changed, - deleted')
    .option('--delete', 'Delete keys that are only in the cluster. Affects only collections of the source.')
    .option('--yes', 'Do not ask for confirmation before keys are deleted')
    .addOption(messageOption())
}

/**
 * Compares a source with a cluster, and returns the plan that writes the differences. They are one atomic write if they
 * fit into one. Keys that other clients change in the meantime are not overwritten. With `--dry-run`, prints the
 * differences.
 *
 * @throws ExplainedError if the source is invalid
 */
export async function planApply (source: Source, options: ApplyOptions): Promise<WritePlan> {
  const { url, dryRun, yes, message, inParts, onKey, awaited } = options
  const fault = message === undefined ? null : validateMessage(message)
  if (fault !== null) throw new ExplainedError(`--message ${fault}`, 2)
  const isImport = inParts !== undefined
  const showsValues = dryRun === true && (stdout.isTTY || isImport)
  const pending = await PendingChanges.list(url)
  const { comparison, before } = await compareWithCluster(source, url, { deletes: options.delete, showsValues, onKey })
  const { added, changed, deleted, unchanged } = comparison.counts()
  const count = added + changed + deleted
  function allowParts (error: unknown): null {
    if (isSubmission(options)) {
      throw error instanceof NotAtomicError ? new ExplainedError(`nothing was submitted, because ${error.reason}. Divide the files.`) : error
    }
    // Scripts must continue to work during an upgrade.
    if (error instanceof OldNodeError) stderr.write(`changewell: ${oldNodeTexts.atomicImports}\n`)
    else if (!(error instanceof NotAtomicError) || inParts === false) throw error
    return null
  }
  const changes = await collectChanges(comparison, source, count).catch(allowParts)
  // A large dump is read once more only if it has sealed values.
  const places = count > 0 && (isImport || comparison.wantsSealed) ? comparison.topSubtrees() : []
  const findings = await checkValues(url, changes ?? (places.length > 0 ? putsOf(comparison, source) : []), places)
  if (isImport) assertNoRefusedValues(findings, true)
  printFindings(findings)
  const updates = comparison.missingUpdates()
  const summary = `${added} to add, ${changed} to change, ${deleted} to delete, ${unchanged} unchanged`
  const scopes = comparison.topSubtrees().map((place): Scope => (
    { ...place, hasChildren: true, includes: (name) => comparison.determines(name) }))
  const differences = () => changes ?? [...comparison.differences(), ...comparison.removals]
  if (dryRun === true) {
    const values = showsValues && changes !== null ? describeChanges(changes, before) : null
    // Programs read the list of names, so values go to standard output only on a terminal.
    if (values !== null && !stdout.isTTY) stderr.write(values)
    stdout.write(`${(stdout.isTTY ? values : null) ?? listDifferences(comparison)}${listUpdates(updates)}${summary}\n`)
    const reach = describeReach(await readReach(url, differences()))
    if (reach !== '') (stdout.isTTY ? stdout : stderr).write(reach)
  }

  async function checkAndWarn (mode: WriteMode): Promise<void> {
    await check(changes, updates, { ...options, ...mode, dryRun: true })
    await pending.warn(scopes, differences(), mode)
  }

  async function confirmDeletions (mode: WriteMode): Promise<void> {
    if (deleted === 0 || yes === true || options.propose) return
    if (changes !== null && stdin.isTTY) await checkAndWarn(mode).catch(allowParts)
    await confirm(`${summary}. Continue?`, 'the deletion of keys')
  }

  async function write (): Promise<Outcome> {
    return await writeRest(changes && await writeTogether(changes, updates, options).catch(allowParts))
  }

  async function submit (mode: WriteMode): Promise<Outcome> {
    if (changes === null) return await writeRest(null)
    stderr.write(`${summary}\n`)
    await pending.warn(scopes, changes, mode)
    const result = await writeAtomically(url, changes, { ...options, ...mode }, updates)
      .then((written) => ({ written, remaining: [] }), allowParts)
    const written = result?.written ?? null
    // Without --propose and --stages, the command completes a write that has not become a rollout.
    return isSubmission(options) || isSubmitted(written) ? outcomeOf(written) : await writeRest(result)
  }

  /**
   * Writes what the atomic write lacks, and prints the result.
   *
   * @param result null if there was no atomic write
   */
  async function writeRest (result: AtomicResult | null): Promise<Outcome> {
    if (result === null && options.emergency === undefined) await assertUnrestricted(url, comparison)
    let remaining = result?.remaining ?? updates
    const beforeValues = async (): Promise<void> => {
      if (options.checksSchemas === true) remaining = await writeSchemasEarly(remaining, options)
    }
    if (result === null) await writeInParts(comparison, source, { url, message, count, onKey, beforeValues })
    await writeUpdates(remaining, options)
    await pending.warn(scopes, differences(), options)
    if (isImport && stderr.isTTY) printCreations(creationsOf(comparison))
    stdout.write(`${listUpdates(updates)}${added} added, ${changed} changed, ${deleted} deleted, ${unchanged} unchanged\n`)
    return outcomeOf(result?.written ?? null)
  }

  function outcomeOf (written: Import | Submitted | null): Outcome {
    if (isSubmitted(written)) return { type: 'submitted', submitted: written }
    return awaited === undefined ? { type: 'done' } : { type: 'applied', write: { ...awaited, ...written } }
  }

  return { preview: (mode) => checkAndWarn(mode).catch(allowParts), confirm: confirmDeletions, write, submit }
}

interface AtomicResult {
  /** Null without changes. */
  written: Import | Submitted | null
  /** The updates that the write lacks. */
  remaining: MissingUpdate[]
}

/** Makes one atomic write, which includes the updates if possible. */
async function writeTogether (
  changes: Change[], updates: MissingUpdate[], options: ApplyOptions
): Promise<AtomicResult> {
  // A new schema can refuse an older value. The schema that an update replaces can refuse all values.
  const replacing = updates.filter(({ replacesSchema }) => replacesSchema)
  const hasFallback = options.keepsOlderValues === true && replacing.length < updates.length
  const attempts = hasFallback ? [updates, replacing] : [updates]
  for (const included of options.checksSchemas === true ? attempts : []) {
    try {
      const written = await writeAtomically(options.url, changes, options, included)
      return { written, remaining: included === updates ? [] : updates.filter(({ replacesSchema }) => !replacesSchema) }
    } catch (error) {
      if (error instanceof SeparateUpdatesError) break
      if (!(error instanceof ViolatedSchemaError) || options.keepsOlderValues !== true) throw error
    }
  }
  return { written: await writeAtomically(options.url, changes, options), remaining: updates }
}

/** Asks the cluster whether it would accept the changes. */
async function check (changes: Change[] | null, updates: MissingUpdate[], options: ApplyOptions): Promise<void> {
  if (changes === null) {
    if (stderr.isTTY || options.inParts) stderr.write('changewell: the cluster has not checked these changes, because they are too large for one write\n')
    return
  }
  try {
    const { written, remaining } = await writeTogether(changes, updates, options)
    const checked = written as Import | null
    printSkippedChecks(checked)
    printStaging(checked)
    if (options.checksSchemas === true && remaining.some(({ update }) => 'pattern' in update)) {
      stderr.write(options.keepsOlderValues === true
        ? 'changewell: the schemas of the file are set after the values, even if values violate them\n'
        : 'changewell: the cluster has not checked the values against the schemas of the file\n')
    }
  } catch (error) {
    // Nodes of earlier releases require the write role.
    if (!isDenied(error) || isSubmission(options)) throw error
    stderr.write(`changewell: the cluster has not checked these changes. ${(error as Error).message}\n`)
  }
}

import type { Command } from 'commander'
import { count } from '../../../lib/amounts.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { seal, unseal } from '../../../model/sealed/cipher.ts'
import { isSealed, isSealedFor, readEnvelope, shownValue } from '../../../model/sealed/format.ts'
import type { PrivateKey, Recipient } from '../../../model/sealed/recipient.ts'
import { callOf, openStreamCall } from '../../api/call.ts'
import type { Change } from '../../api/change.ts'
import { nameOf, type Item } from '../../api/item.ts'
import { findSubtree, readSubtree, type SubtreeName } from '../../api/subtree.ts'
import { messageOption, placeArgument } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { warnAboutValues } from '../../sealing/check-values.ts'
import { readPrivateKey } from '../../sealing/key-files.ts'
import { unsealOption } from '../../sealing/opener.ts'
import { hasRecipients, recipientsFor, recipientsOption, type RecipientOptions } from '../../sealing/recipients.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { inLine } from '../../terminal/guard.ts'
import { printStaging } from '../../terminal/staging.ts'
import { NotAtomicError, writeAtomically } from '../../transfer/atomic-write.ts'
import { FaultList } from '../../transfer/fault-list.ts'
import { undoHint } from '../../writes/listed-changes.ts'
import { addWaitOptions, type WaitOptions } from '../../writes/wait.ts'
import { isSubmitted, type SubmitOptions } from '../../api/post-write.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, outputOf } from '../../writes/write-options.ts'
import type { Outcome, WriteMode } from '../../api/write-plan.ts'

interface Options extends RecipientOptions, SubmitOptions, WaitOptions {
  unseal: string[]
  dryRun?: true
  message?: string
}

interface Plan {
  changes: Change[]
  unchanged: number
  /** The names of the keys whose value has an expiry or a lease, which a put would remove. */
  temporary: string[]
}

export default function reseal (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Seals values again for the current recipients of their tenants, in one atomic write. ' +
      'The secrets stay the same, and a removed key still opens the history.')
    .addArgument(placeArgument())
    .addOption(unsealOption().makeOptionMandatory())
    .addOption(recipientsOption())
    .option('-n, --dry-run', 'Print the changes, and check that the cluster would accept them')
    .addOption(messageOption())
    .action(run)
    .addHelpText('after', `
Examples:
  changewell reseal acme/production --unseal offline.key
  changewell reseal acme/production/env --unseal billing.key --dry-run`)
}

async function run (name: string, options: Options): Promise<void> {
  const keys = await Promise.all(options.unseal.map(readPrivateKey))
  const send = await openStreamCall(options.url)
  const subtree = await findSubtree(callOf(send), name)
  const plan = await planChanges(readSubtree(send, subtree), keys, options)
  const { changes, temporary } = plan
  if (changes.length > 0) await warnAboutValues(options.url, changes, [subtree])
  const step = (mode: WriteMode): Promise<Outcome> => write(subtree, plan, { ...options, ...mode })
  await sendWrite({ tenants: [subtree.tenant], preview: step, write: step, submit: step }, options)
  if (temporary.length === 0) return
  throw new ExplainedError(`these keys keep other recipients, because they expire or have a lease: ${temporary.join(', ')}. ` +
    'Run the command again when their values have ended.')
}

async function write (
  subtree: SubtreeName, { changes, unchanged }: Plan, options: WriteMode & Pick<Options, 'url' | 'message'>
): Promise<Outcome> {
  const written = await writeAtomically(options.url, changes, options).catch((error: unknown) => {
    if (!(error instanceof NotAtomicError)) throw error
    throw new ExplainedError('nothing was written, because the changes exceed one write. Name a child tenant or a collection.')
  })
  const output = outputOf(options)
  for (const { tenant, collection, key, data } of changes) {
    output.write(`~ ${inLine(nameOf(tenant, collection, key))}: ${shownValue(data!.toString())}\n`)
  }
  if (isSubmitted(written)) return { type: 'submitted', submitted: written }
  printStaging(written)
  if (written === null) output.write(`Nothing was written. ${count(unchanged, 'sealed value')} had the current recipients.\n`)
  else if (options.dryRun) output.write('Nothing was written.\n')
  else output.write(`Sealed ${count(changes.length, 'value')} again. ${undoHint(written.revision)}\n`)
  return { type: 'applied', write: { ...subtree, ...written } }
}

/** @throws ExplainedError with all values that cannot be opened */
async function planChanges (items: AsyncIterable<Item>, keys: PrivateKey[], options: Options): Promise<Plan> {
  const plan: Plan = { changes: [], unchanged: 0, temporary: [] }
  const faults = new FaultList()
  const byTenant = new Map<string, Recipient[]>()
  for await (const { tenant, collection = '', value } of items) {
    if (value === undefined) continue
    const { key, data, previousJson = '', revision } = value
    const sealed = [isSealed(data) ? data.toString() : '', previousJson].filter(isSealed)
    if (sealed.length === 0) continue
    // Files are read once, because they can be pipes.
    const source = options.recipients === undefined ? tenant : ''
    if (!byTenant.has(source)) byTenant.set(source, await recipientsFor(tenant, options))
    const recipients = byTenant.get(source)!
    const place = { collection, key }
    const isCurrent = async (json: string): Promise<boolean> => {
      const envelope = readEnvelope(json)
      return envelope !== null && isSealedFor(envelope, place) && await hasRecipients(envelope, recipients)
    }
    if (!(await Promise.all(sealed.map(isCurrent))).includes(false)) {
      plan.unchanged++
    } else if (isTemporary(value)) {
      plan.temporary.push(nameOf(tenant, collection, key))
    } else {
      const json = await unseal(sealed[0]!, place, keys).catch((error: Error) => faults.add(`${nameOf(tenant, collection)}: ${error.message}`))
      if (typeof json !== 'string') continue
      plan.changes.push({ type: 'put', tenant, ...place, ifRevision: revision!, data: Buffer.from(await seal(json, place, recipients)) })
    }
  }
  if (faults.count > 0) throw new ExplainedError(`nothing was written.\n${faults.text}`)
  return plan
}

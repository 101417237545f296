import { stderr } from 'node:process'
import type { Command } from 'commander'
import type { WrittenChanges } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { addWaitOptions, assertCanWait, waitForConsumers } from '../../writes/wait.ts'
import { ifLockOption, writeIfLocked } from '../../writes/if-lock.ts'
import { printRevision } from '../../terminal/print-revision.ts'
import { keyWords, type Target } from '../../api/target.ts'
import { findSource } from '../../api/inheritance.ts'
import { collectionArgument, messageOption, tagOption } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { dryRunOption, previewChanges, submitChanges, type WriteOptions } from '../../writes/key-writes.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { isSubmission } from '../../api/post-write.ts'
import { addSubmitOptions } from '../../writes/submission.ts'

/** After the deletion, the command looks up the inherited values of this many keys. */
const lookupsMax = 20

export default function rm (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Deletes keys. If one of the keys does not exist, nothing is deleted. If a key overrides an inherited value, that value applies again.')
    .addArgument(collectionArgument())
    .argument('<keys...>', 'Names of the keys')
    .addOption(ifLockOption())
    .addOption(tagOption())
    .addOption(messageOption())
    .addOption(dryRunOption())
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell rm acme/web/config http
  changewell rm acme/web/env OLD_HOST --stages 5%:10m
  changewell ls acme/web/config --own --prefix old/ | xargs -d '\\n' changewell rm acme/web/config`)
}

async function run (target: Target, keys: string[], options: WriteOptions): Promise<void> {
  const { url, tag, message, dryRun, json } = options
  const send = await openStreamCall(url)
  const changes = keys.map((key) => ({ type: 'delete' as const, ...target, key }))
  await assertCanWait(options, target.tenant)
  let written: Array<{ revision: number }>
  try {
    if (dryRun) return await previewChanges(changes, options)
    if (isSubmission(options)) return await submitChanges(changes, options)
    const pending = await PendingChanges.list(url, false)
    if (options.ifLock) written = await writeIfLocked(send, changes, { tags: tag, message })
    else {
      const { body } = await callOf(send)<WrittenChanges>('POST', '/changes', { changes: changes.map((change) => ({ ...change, tags: tag, message })) })
      written = body.changes!
    }
    printRevision(written.at(-1)!, json)
    await pending.warn([], changes)
  } catch (error) {
    if (!(error instanceof RejectedError) || error.problem.status !== 404) throw error
    const key = error.problem.key ?? keys[0]!
    await (await PendingChanges.list(url, false)).warn([{ ...target, key }])
    const from = await findSource(send, target, key)
    if (from === undefined) throw error
    throw new ExplainedError(`${target.tenant} inherits the key ${key} from ${from}, and cannot delete it. Nothing was deleted. ` +
      `To delete it for all tenants that inherit it, run: changewell rm ${keyWords({ ...target, tenant: from }, key)}`)
  }
  for (const key of keys.slice(0, lookupsMax)) {
    const from = await findSource(send, target, key)
    if (from !== undefined) stderr.write(`changewell: ${target.tenant} inherits the key ${key} from ${from} again.\n`)
  }
  await waitForConsumers(options, { ...target, previous: written[0]!.revision - 1, revision: written.at(-1)!.revision })
}

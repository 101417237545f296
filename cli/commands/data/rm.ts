import { stderr } from 'node:process'
import type { Command } from 'commander'
import type { WrittenChanges } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { addWaitOptions } from '../../writes/wait.ts'
import { ifLockOption, writeIfLocked } from '../../writes/if-lock.ts'
import { printRevision } from '../../terminal/print-revision.ts'
import { keyWords, type Target } from '../../api/target.ts'
import { findSource } from '../../api/inheritance.ts'
import { collectionArgument, messageOption, tagOption } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, dryRunOption, type WriteOptions } from '../../writes/write-options.ts'
import type { Outcome } from '../../api/write-plan.ts'
import { ChangeSender } from '../../writes/change-sender.ts'
import type { Change } from '../../api/change.ts'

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
  const { url, json } = options
  const send = await openStreamCall(url)
  const sender = new ChangeSender(options)
  const changes = keys.map((key): Change => ({ type: 'delete', ...target, key }))

  async function write (): Promise<Outcome> {
    const pending = await sender.listRollouts()
    const written = await sendDeletions(send, changes, options)
    const [first, last] = [written[0]!, written.at(-1)!]
    printRevision(last, json)
    await pending.warn([], changes)
    await printInherited(send, target, keys)
    return { type: 'applied', write: { ...target, previous: first.revision - 1, revision: last.revision } }
  }

  async function explainMissing (error: unknown): Promise<never> {
    if (!(error instanceof RejectedError) || error.problem.status !== 404) throw error
    const key = error.problem.key ?? keys[0]!
    await (await PendingChanges.list(url, false)).warn([{ ...target, key }])
    const from = await findSource(send, target, key)
    if (from === undefined) throw error
    throw new ExplainedError(`${target.tenant} inherits the key ${key} from ${from}, and cannot delete it. Nothing was deleted. ` +
      `To delete it for all tenants that inherit it, run: changewell rm ${keyWords({ ...target, tenant: from }, key)}`)
  }

  await sendWrite({
    tenants: [target.tenant],
    preview: (mode) => sender.preview(changes, mode).catch(explainMissing),
    write: () => write().catch(explainMissing),
    submit: (mode) => sender.submit(changes, mode).catch(explainMissing),
  }, options)
}

async function sendDeletions (
  send: StreamCall, changes: Change[], { ifLock, tag, message }: WriteOptions
): Promise<Array<{ revision: number }>> {
  const notes = { tags: tag, message }
  if (ifLock) return await writeIfLocked(send, changes, notes)
  const request = { changes: changes.map((change) => ({ ...change, ...notes })) }
  return (await callOf(send)<WrittenChanges>('POST', '/changes', request)).body.changes!
}

async function printInherited (send: StreamCall, target: Target, keys: string[]): Promise<void> {
  for (const key of keys.slice(0, lookupsMax)) {
    const from = await findSource(send, target, key)
    if (from !== undefined) stderr.write(`changewell: ${target.tenant} inherits the key ${key} from ${from} again.\n`)
  }
}

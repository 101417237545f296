import { count } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { importChangesMax } from '../../model/import-limits.ts'
import { openStreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import type { Item } from '../api/item.ts'
import { readSubtree, type SubtreeName } from '../api/subtree.ts'
import type { Outcome, WriteMode } from '../api/write-plan.ts'
import { confirm } from '../terminal/confirm.ts'
import { printStaging } from '../terminal/staging.ts'
import { ChangeSender } from './change-sender.ts'

/** Deletes a tenant or a collection with its content through a proposal or a rollout. */
export async function submitDeletion (
  subtree: SubtreeName, options: { url: string, yes?: true }, mode: WriteMode
): Promise<Outcome> {
  const changes = await listDeletions(options.url, subtree)
  const sender = new ChangeSender(options)
  // With `rollout`, a protection has refused the direct deletion, which the user has confirmed.
  if (!options.yes && !mode.propose && !mode.rollout) {
    printStaging(await sender.post(changes, { ...mode, dryRun: true }))
    await confirm(`Roll out ${count(changes.length, 'deletion')}?`, 'the deletion')
  }
  return await sender.submit(changes, mode)
}

async function listDeletions (url: string, subtree: SubtreeName): Promise<Change[]> {
  const changes: Change[] = []
  for await (const item of readSubtree(await openStreamCall(url), subtree)) {
    changes.push(deletionOf(item))
    if (changes.length <= importChangesMax) continue
    throw new ExplainedError('nothing was deleted, ' +
      `because a proposal or a rollout has at most ${importChangesMax} changes. ` +
      'Delete a part of the data first, or use --emergency REASON.')
  }
  // An import deletes only empty collections and tenants.
  return changes.reverse()
}

function deletionOf ({ tenant, collection, value }: Item): Change {
  if (collection === undefined) return { type: 'tenant-delete', tenant }
  if (value === undefined) return { type: 'collection-delete', tenant, collection }
  return { type: 'delete', tenant, collection, key: value.key, ifRevision: value.revision! }
}

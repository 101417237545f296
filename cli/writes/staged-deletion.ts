import { count } from '../../lib/amounts.ts'
import type { Import } from '../../presentation/responses.ts'
import { openStreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { readPlace, type PlaceName } from '../api/place.ts'
import { confirm } from '../terminal/confirm.ts'
import { printStaging } from '../terminal/staging.ts'
import { importChangesMax } from '../../model/import-limits.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { postChanges, submitChanges, type WriteOptions } from './key-writes.ts'

/** Deletes a tenant or a collection with its content through a proposal or a rollout. */
export async function submitDeletion (place: PlaceName, options: WriteOptions & { yes?: true }): Promise<void> {
  const changes: Change[] = []
  for await (const { tenant, collection, value } of readPlace(await openStreamCall(options.url), place)) {
    if (collection === undefined) changes.push({ type: 'tenant-delete', tenant })
    else if (value === undefined) changes.push({ type: 'collection-delete', tenant, collection })
    else changes.push({ type: 'delete', tenant, collection, key: value.key, ifRevision: value.revision! })
    if (changes.length <= importChangesMax) continue
    throw new ExplainedError(`nothing was deleted, because a proposal or a rollout has at most ${importChangesMax} changes. ` +
      'Delete a part of the data first, or use --emergency REASON.')
  }
  // An import deletes only empty collections and tenants.
  changes.reverse()
  if (!options.yes && !options.propose) {
    printStaging(await postChanges<Import>(changes, { ...options, dryRun: true }))
    await confirm(`Roll out ${count(changes.length, 'deletion')}?`, 'the deletion')
  }
  await submitChanges(changes, options)
}

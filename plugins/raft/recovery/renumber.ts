import { isDecimal } from '../../../model/names.ts'
import type { Command, Operation, WriteCommand } from '../../../model/types.ts'

type Moved = (revision: number) => number

/**
 * Converts a command of the old cluster for the new cluster. The new cluster skips the revisions from `last + 1` to
 * `start`, so `last + 1` becomes `start + 1`, and so on. Tenant ids change in the same way, because they are revisions.
 * Returns null for a command that concerns only the old cluster.
 */
export function renumber (command: Command, last: number, start: number): Command | null {
  const moved: Moved = (revision) => revision > last ? revision - last + start : revision
  switch (command.kind) {
    case 'bootstrap':
    case 'node':
    case 'node-remove':
      return null
    case 'write':
      return renumberWrite(command, moved)
    case 'writes':
      return { ...command, writes: command.writes.map((write) => renumberWrite(write, moved)) }
    case 'trim':
      return { ...command, firstRevision: moved(command.firstRevision) }
    case 'trim-tenants':
      return { ...command, revisions: command.revisions.map(moved) }
    case 'expiry':
      return {
        ...command,
        keys: command.keys.map((key) => ({ ...key, tenant: moved(key.tenant), collection: moved(key.collection) })),
      }
    case 'access': {
      const { change } = command
      if (!('recipient' in change)) return command
      const recipient = { ...change.recipient, tenantId: moved(change.recipient.tenantId) }
      return { ...command, change: { ...change, recipient } }
    }
    default:
      return command
  }
}

function renumberWrite (command: WriteCommand, moved: Moved): WriteCommand {
  const movedId = (tenant: string): string => isDecimal(tenant) ? String(moved(Number(tenant))) : tenant
  const inTenant = <Item extends { tenant?: string }> (item: Item): Item => (
    item.tenant === undefined ? item : { ...item, tenant: movedId(item.tenant) })
  const movedOperation = (operation: Operation): Operation => {
    const continues = operation.continues?.map((ids) => (
      { tenant: moved(ids.tenant), collection: moved(ids.collection) }))
    const { promotedFrom } = operation
    return inTenant({
      ...operation,
      ...(continues !== undefined && { continues }),
      ...(promotedFrom !== undefined && { promotedFrom: { ...promotedFrom, revision: moved(promotedFrom.revision) } }),
    })
  }
  const { compare, then, else: otherwise, expectedTenantNames, expectedCollections } = command
  return {
    ...command,
    compare: compare.map((condition) => {
      const { revision } = condition
      return inTenant({ ...condition, revision: revision === 'exists' ? revision : moved(revision) })
    }),
    then: then.map(movedOperation),
    ...(otherwise === undefined ? {} : { else: otherwise.map(movedOperation) }),
    ...(expectedTenantNames === undefined
      ? {}
      : { expectedTenantNames: expectedTenantNames.map(({ id, name }) => ({ id: movedId(id), name })) }),
    ...(expectedCollections === undefined
      ? {}
      : { expectedCollections: expectedCollections.map((one) => ({ ...one, revisions: one.revisions.map(moved) })) }),
  }
}

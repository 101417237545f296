/* Checks that the caller has the roles for a write. */
import type { Operation } from '../../model/types.ts'
import type { Access } from '../auth/callers/caller.ts'
import type { DataRole } from '../auth/rights/rights.ts'
import type { DryRunRights } from './dry-run-rights.ts'
import { pointerOf, type WriteRequest } from './write-request.ts'

/**
 * Checks the conditions, the operations and the mark of a write.
 *
 * @param readerRights accepts the role `read` for the operations of a dry run
 * @throws Problem FORBIDDEN, UNAUTHENTICATED
 */
export function assertPermissions (
  access: Access, write: WriteRequest, readerRights: DryRunRights | null
): void {
  const { role = 'write', mark } = write
  assertRoleForOperations(access, write, role, readerRights)
  if (mark !== undefined) access.assert(role, mark.tenant, '/mark')
}

/**
 * Checks that the caller has the role on every tenant in the operations, and may read every tenant
 * in the conditions. Checks both branches of a transaction, because the outcome reveals the result
 * of the comparison.
 *
 * @throws Problem FORBIDDEN, UNAUTHENTICATED
 */
export function assertRoleForOperations (
  access: Access, write: WriteRequest, role: DataRole, readerRights: DryRunRights | null
): void {
  if (access.seesAll && access.writesAll) return
  write.compare?.forEach(({ tenant }, index) => {
    access.assert('read', tenant, pointerOf(write, 'compare', index))
  })
  for (const branch of ['then', 'else'] as const) {
    write[branch]?.forEach((operation, index) => {
      const pointer = pointerOf(write, branch, index)
      const isOnlyReader = readerRights !== null && !readerRights.canWrite(operation)
      if (isOnlyReader) readerRights.assertReads(operation, pointer)
      else assertRole(access, operation, role, pointer)
    })
  }
}

/** Creating, renaming or deleting a tenant requires the role on its parent. */
function assertRole (access: Access, operation: Operation, role: DataRole, pointer: string): void {
  const { type, tenant, name: newName } = operation
  const changesTenant = tenant !== undefined && type.startsWith('tenant-')
  if (changesTenant) access.assertWritesParent(tenant, pointer, role)
  else access.assert(role, tenant, pointer)
  if (newName !== undefined) access.assertWritesParent(newName, pointer, role)
}

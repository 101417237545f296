import { Problem } from '../../model/problem.ts'
import type { Violations } from '../../model/schema-violation.ts'
import type { Operation, WriteDraft } from '../../model/types.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import type { Access } from '../auth/callers/caller.ts'

export interface DryRunOptions {
  isWanted: () => boolean
  /** Set if the caller may not make the write. The check then counts for its own share. */
  reader?: { owner: string, access: Access } | undefined
}

/** The checks on the node that gets a request. The leader checks real writes in a write gate. */
export interface SchemaSeam {
  /**
   * Checks a write that will not be made. Call it after a read barrier.
   *
   * @throws Problem if a schema refuses the write
   */
  dryRun: (draft: WriteDraft, options: DryRunOptions) => Promise<void>
  /**
   * Lists the rules that a write breaks, if schemas do not refuse it. A check that is too slow, or
   * finds no worker, returns `truncated` instead of an error.
   */
  violationsOf: (
    catalog: Catalog, operations: Operation[], isWanted: () => boolean
  ) => Promise<Violations>
  /**
   * @param path the ids of the tenant that sets the schema, and of its ancestors
   * @param reader the owner of a caller who may not set the schema
   * @throws Problem INVALID_SCHEMA, SCHEMA_CHECKS_BUSY
   */
  assertCompiles: (
    text: string, path: readonly number[], isWanted: () => boolean, reader?: string
  ) => Promise<void>
}

export const noSchemas: SchemaSeam = {
  dryRun: async () => {},
  violationsOf: async () => ({ violations: [] }),
  async assertCompiles () {
    throw new Problem('BAD_REQUEST', { reason: 'this node has no schemas' })
  },
}

import type { Database } from '../../storage/database/database.ts'

/**
 * Returns the name under which the requests of an identity count. Tokens count for their root, so more tokens give no
 * larger share. All anonymous callers are one owner.
 */
export function ownerOf (database: Pick<Database, 'access'>, identity: string | null | undefined): string {
  return identity == null ? '' : database.access.rootOf(identity)
}

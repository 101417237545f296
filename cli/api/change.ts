import { jsonWith } from '../../model/json/raw-json.ts'

/** A change that a command sends. The fields are those of `POST /imports`. */
export interface Change {
  type: 'put' | 'delete' | 'tenant-create' | 'collection-create' | 'collection-update' | 'collection-delete' | 'tenant-delete'
  tenant: string
  collection?: string
  key?: string
  /** The revision that the comparison has found, so that a newer value is not overwritten. */
  ifRevision?: number
  ttlSeconds?: number | undefined
  keepPrevious?: true | undefined
  lease?: string | undefined
  data?: Buffer
  /** For a `tenant-create`. */
  ring?: true | undefined
  /** A `collection-update` has either `shared`, or `pattern` and `schema`. A null schema removes the pattern. */
  shared?: boolean
  pattern?: string
  schema?: Buffer | null
  /** The schemas that the comparison has found in the collection, as JSON texts by pattern. */
  ifSchemas?: Record<string, string>
}

/** Returns a change as JSON, with all digits of its data. */
export function renderChange ({ data, schema, ...fields }: Change & { message?: string | undefined }): string {
  return jsonWith(fields, schema === undefined ? { data } : { schema: schema ?? 'null' })
}

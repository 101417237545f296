/** A write that has succeeded. */
export interface Written {
  /** Says what happened, such as `Imported 3 keys`. */
  text: string
  /** The tenant, collection or key that contains all changes */
  tenant: string
  collection?: string | undefined
  name?: string | undefined
  /** The revisions before and after the write */
  previous: number
  revision: number
}

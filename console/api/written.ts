/** A write that has succeeded. */
export interface Written {
  /** Says what happened, such as `Imported 3 keys`. */
  text: string
  /** The tenant that contains all changes, with its descendants */
  tenant: string
  /** The revisions before and after the write */
  previous: number
  revision: number
}

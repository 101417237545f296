import type { Checkout } from '../../tree/git/checkout.ts'
import type { CheckedPlan } from '../../tree/describe-plan.ts'
import type { Merge } from '../../tree/git/merge.ts'
import type { Folder } from '../../tree/folder/read-folder.ts'
import type { Tree } from '../../tree/tree.ts'
import type { Marking } from './marking.ts'
import type { Pending } from './pending.ts'

export interface Source {
  folder: Folder
  /** Null without `--git`. */
  checkout: Checkout | null
}

/** The result of comparing a folder with the cluster. */
export interface Prepared extends Source {
  marking: Marking | null
  merge: Merge
  /** Includes the unmanaged parts, because they can inherit values. */
  current: Tree
  plan: CheckedPlan
  pending: Pending[]
}

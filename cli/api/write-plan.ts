/* The description of a write, which a command passes to `sendWrite`. */
import type { Import, Submitted } from '../../presentation/responses.ts'
import type { SubtreeName } from './subtree.ts'
import type { SubmitOptions } from './post-write.ts'

/** The options that select the step of a plan. They differ from the flags if a protection demands a rollout. */
export interface WriteMode extends SubmitOptions {
  dryRun?: true | undefined
}

/**
 * Each step sends its requests, and prints what is specific to its command. If the plan has `submit`, a step that a
 * protection refuses is followed by a second attempt with `rollout`. Read standard input, run an editor and print
 * warnings about the input before you create the plan.
 */
export interface WritePlan {
  /** With `--wait`, nothing is written unless the caller can list the consumers of these tenants. */
  tenants?: string[]
  /** The dry run. Required if the command has `--dry-run`. */
  preview?: (mode: WriteMode) => Promise<unknown>
  /** Shows the write, and asks a person. Precedes `write` or `submit`. Their second attempt does not ask again. */
  confirm?: (mode: WriteMode) => Promise<void>
  /** The direct write. */
  write: (mode: WriteMode) => Promise<Outcome>
  /** Stores the write as a proposal, or starts its rollout. Without this step, `write` serves all modes. */
  submit?: (mode: WriteMode) => Promise<Outcome>
}

/** Tells `sendWrite` what remains to be done after a step. */
export type Outcome =
  /** Nothing remains: it was a dry run, or the command has no `--wait`. */
  | { type: 'done' }
  /** The data is in the cluster, and the step has printed the result. */
  | { type: 'applied', write: AppliedWrite }
  /** The node has stored a proposal or started a rollout. */
  | { type: 'submitted', submitted: Submitted }
  /** An approval has started this rollout, and the step has printed its state. */
  | { type: 'approved', id: number }
  /** The node has applied a write with `rollout` at once, because the protection has just ended. */
  | { type: 'unprotected', response: Import, tenants: string[] }

/** The changes that `--wait` confirms, and that `--revert-on-failure` takes back. */
export interface AppliedWrite {
  /** All changes are in this tenant or its descendants. */
  tenant: string
  /** Replaces `tenant` for a write to several tenants. */
  tenants?: string[]
  /** Set if the command concerns only one collection. */
  collection?: string | undefined
  /** The revision before the write. Absent, like `revision`, if the command has made no atomic write. */
  previous?: number
  /** The last revision of the write. Equals `previous` if the command changed nothing. */
  revision?: number
  /** The revisions of the keys of the collection that the consumers must also have. A deleted key has 0. */
  otherValues?: Map<string, number>
  /** Like `otherValues`, but for several collections. Later writes may replace these values. */
  listUnchanged?: (subtree: SubtreeName) => Promise<UnchangedValue[]>
}

export interface UnchangedValue {
  revision: number
  isTemporary: boolean
}

/** Something that the changes of a revert or an undo do not show, and that its caller must know. */
export interface PlanNote {
  type: PlanNoteType
  tenant: string
  collection?: string
  key?: string
  /** The key pattern of a schema. */
  pattern?: string
}

export const planNoteTypes = [
  'kept', 'leased-key-kept', 'leased-key-not-restored', 'leased-key-deleted', 'schema-removed', 'inherited-differs',
  'inherited-unknown', 'permanent-value-replaced',
] as const

export type PlanNoteType = typeof planNoteTypes[number]

/** A plan has at most this many notes of each type. */
export const notesMax = 20

export interface PlanNotes {
  notes: PlanNote[]
  /** Set if a type has more notes than the list. */
  notesTruncated?: boolean
}

export const newStateTypes = ['value', 'later-key', 'inheritance', 'in-use', 'redo', 'unknown'] as const

/** The first reason why an undo does more than return to values that were in effect before its write. */
export interface NewState {
  type: typeof newStateTypes[number]
  tenant?: string
  collection?: string
  key?: string
}

/** Returns a sentence. */
export function describeNewState ({ type, tenant, collection, key }: NewState): string {
  const place = collection === undefined ? tenant : `${tenant}/${collection.replaceAll('/', '%2F')}`
  const start = 'This undo is more than a return to earlier values:'
  switch (type) {
    case 'value':
      return `${start} for readers of ${place}, the key ${key} would not be as it was before the write, ` +
        'because another write has changed a value that they inherit or override.'
    case 'later-key':
      return `${start} the descendants of ${tenant} would lose the key ${key} of ${place}, which was written later.`
    case 'inheritance':
      return `${start} the tenant ${place} would inherit other values than before the write.`
    case 'in-use':
      return `${start} the ${collection === undefined ? 'tenant' : 'collection'} ${place} has been in use since the write.`
    case 'redo':
      return `${start} it repeats a proposal or a rollout that was taken back.`
    default:
      return 'This undo may be more than a return to earlier values. The data is too large to compare, or not fully known.'
  }
}

/** Facts that help a caller who lacks a role for an undo. */
export interface UndoAdvice {
  revision: number
  /** The reason why the roles `propose` and `approve` do not replace `write`. */
  newState?: NewState
  /** The tenants whose parts of the write the caller can undo. */
  parts?: string[]
  /** True if the caller can only propose the undo of these parts. */
  needsProposal?: true
  /** A changed tenant from which a tenant of the caller inherits. */
  ancestor?: string
}

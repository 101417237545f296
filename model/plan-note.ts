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

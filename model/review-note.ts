/** A fact about a changed key that only the current data shows, and that a reviewer must know. */
export interface ReviewNote {
  type: typeof reviewNoteTypes[number]
  tenant: string
  collection: string
  key: string
  /** For `similar-key`: the existing key. For `schema-violated`: the broken rule. For `missing-recipient`: names. */
  detail?: string
}

export const reviewNoteTypes = [
  'permanent-value-replaced', 'no-value-returns', 'made-permanent', 'lease-removed', 'similar-key', 'no-recipient',
  'schema-violated', 'missing-recipient',
] as const

/** A review has at most this many notes of each type. */
export const reviewNotesMax = 20

import { notesMax, type PlanNote, type PlanNotes } from '../model/plan-note.ts'

/** Returns a sentence for each note. A node of an earlier release sends no notes. */
export function describeNotes ({ notes = [], notesTruncated }: Partial<PlanNotes>): string[] {
  const sentences = notes.map(describeNote)
  if (notesTruncated) sentences.push(`Only the first ${notesMax} cases of each kind are listed.`)
  return sentences
}

function describeNote ({ type, tenant, collection, key, pattern }: PlanNote): string {
  const place = collection === undefined ? tenant : `${tenant}/${collection.replaceAll('/', '%2F')}`
  switch (type) {
    case 'kept':
      return `The ${collection === undefined ? 'tenant' : 'collection'} ${place} stays, although the write has created it.`
    case 'leased-key-kept':
      return `The key ${key} of ${place} stays as it is, because it has a lease.`
    case 'leased-key-not-restored':
      return `The earlier value of the key ${key} of ${place} is not restored, because it had a lease.`
    case 'leased-key-deleted':
      return `This deletes the key ${key} of ${place}, which has a lease. If the key is a lock or an election, its holder loses it.`
    case 'permanent-value-replaced':
      return `This replaces the permanent value of the key ${key} of ${place} with one that ends. The permanent value does not return.`
    case 'schema-removed':
      return `This removes the schema ${JSON.stringify(pattern)} of ${place}.`
    case 'inherited-differs':
      return `The inherited value of the key ${key} of ${place} still differs. To set it back, revert the tenant that shares it.`
    case 'inherited-unknown':
      return `The inherited values of ${place} may still differ. They are too many to compare, or their history is trimmed.`
  }
}

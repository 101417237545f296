import { shellWord } from '../../lib/shell-word.ts'

/** The collection that a command reads or writes. */
export interface Target {
  tenant: string
  collection: string
}

/** Returns the arguments that name a key, for a command that the user can copy. */
export function keyWords ({ tenant, collection }: Target, key: string): string {
  return [`${tenant}/${collection.replaceAll('/', '%2F')}`, key].map(shellWord).join(' ')
}

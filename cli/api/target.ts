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

/** Reads a name such as `acme/web/env`, whose last part is the collection. Returns undefined without a tenant. */
export function targetOf (text: string): Target | undefined {
  const [, tenant, name] = /^(.+)\/([^/]+)$/.exec(text) ?? []
  if (tenant === undefined || name === undefined) return undefined
  return { tenant, collection: name.replaceAll('%2F', '/') }
}

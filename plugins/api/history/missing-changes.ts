import { Type } from '../../../lib/schema-type.ts'
import type { ReadableDatabase } from '../../../storage/read/readable-database.ts'
import type { HistoryGap } from '../../../storage/rows/history-gap.ts'
import type { Access } from '../../auth/callers/caller.ts'

const listedMax = 10

export const missingChanges = Type.Object({
  all: Type.Boolean({ description: 'True if the list itself lacks its oldest changes, and not only those of child tenants.' }),
  children: Type.Array(Type.Object({
    tenant: Type.String({ description: 'Name of the child tenant, or its id if it was deleted.' }),
    until: Type.Integer({ minimum: 1, description: 'Its changes up to this revision are missing.' }),
  }), { description: `The child tenants with a shorter history. Lists the ${listedMax} with the newest gaps.` }),
  childCount: Type.Integer({ minimum: 0, description: 'Number of these child tenants.' }),
}, { description: 'Only on the last page: the changes that history limits have removed.' })

/** Returns the gaps of the descendants of a tenant that end at `first` or later. */
export function gapsBelow ({ gaps }: ReadableDatabase, tenant: number, first: number): HistoryGap[] {
  return [...gaps.values()].filter(({ tenants, until }) => until >= first && tenants.slice(0, -1).includes(tenant))
}

export function describeMissing ({ catalog }: ReadableDatabase, access: Access, all: boolean, gaps: HistoryGap[]) {
  const children = gaps.toSorted((a, b) => b.until - a.until).slice(0, listedMax).map(({ tenants, until }) => {
    const id = tenants.at(-1)!
    const name = catalog.tenantById(id)?.name
    return { tenant: name !== undefined && access.can('read', name) ? name : String(id), until }
  })
  return { all, children, childCount: gaps.length }
}

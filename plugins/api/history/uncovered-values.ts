import { readEffectiveValue, type CachedDatabase, type EffectiveValue } from '../../../storage/read/inheritance.ts'
import { readLineage, type Lineage } from '../../../storage/read/lineage.ts'
import { headOf, lastOfWrite, type Change } from '../../../storage/rows/change.ts'
import { sourcesOf } from '../../../storage/rows/sources.ts'
import { hasStateAt } from './reached-keys.ts'

/** Finds the inherited values that apply again after deletions. */
export class UncoveredValues {
  readonly #database: CachedDatabase
  /** The deletions of one write in one tenant share a lineage. */
  #last: { id: string, lineage: Lineage } | undefined

  constructor (database: CachedDatabase) {
    this.#database = database
  }

  /** Looks at the end of the write, because readers never saw the states inside it. */
  async of (change: Change): Promise<EffectiveValue | null> {
    const { type, key, tenants: path } = change.scope
    if (type !== 'delete' || key === null || path.length === 1) return null
    const revision = lastOfWrite(change)
    if (revision > this.#database.revision || !hasStateAt(this.#database, path, revision)) return null
    const id = `${path.at(-1)} ${revision}`
    if (this.#last?.id !== id) this.#last = { id, lineage: await readLineage(this.#database, path, revision) }
    const { catalog } = this.#last.lineage
    const tenant = catalog.tenantById(path.at(-1)!)
    if (tenant === null) return null
    const sources = sourcesOf(catalog, tenant, headOf(change.text).collection!)
    const value = await readEffectiveValue(this.#database, sources, key, revision)
    return value?.from !== tenant.name && hasStateAt(this.#database, path, revision) ? value : null
  }
}

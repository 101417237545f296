import { parentOf } from '../../../model/names.ts'
import { Tree } from '../tree.ts'

/** The child tenants and the collections of one tenant that a folder leaves to others. */
export interface UnmanagedNames {
  tenants: string[]
  collections: string[]
}

/** The parts of a tree that a folder leaves to others, from the field `unmanaged` of its files `_tenant`. */
export class Unmanaged {
  readonly #tenants = new Set<string>()
  readonly #collections = new Map<string, Set<string>>()

  /**
   * Add parents first.
   *
   * @param ring true if the tenant is a ring. It then omits the same collections as its parent, because their rollouts
   * write to it.
   */
  add (tenant: string, { unmanaged, ring }: { unmanaged?: UnmanagedNames | undefined, ring: boolean }): void {
    for (const name of unmanaged?.tenants ?? []) this.#tenants.add(`${tenant}/${name}`)
    const ofParent = ring ? this.#collections.get(parentOf(tenant)) : undefined
    this.#collections.set(tenant, new Set([...ofParent ?? [], ...unmanaged?.collections ?? []]))
  }

  /** Also returns true for the collections and the descendants of an unmanaged tenant. */
  covers (tenant: string, collection?: string): boolean {
    if (collection !== undefined && this.#collections.get(tenant)?.has(collection)) return true
    return tenant !== '' && (this.#tenants.has(tenant) || this.covers(parentOf(tenant)))
  }

  /** Returns the managed part of a tree. */
  omitFrom (tree: Tree): Tree {
    const managed = new Tree()
    for (const [tenant, collections] of tree) {
      if (this.covers(tenant)) continue
      managed.set(tenant, new Map([...collections].filter(([name]) => !this.covers(tenant, name))))
      if (tree.rings.has(tenant)) managed.rings.add(tenant)
    }
    return managed
  }
}

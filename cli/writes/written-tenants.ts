import type { ConsumerList } from '../../model/consumer.ts'
import { isWithin } from '../../model/names.ts'
import type { Tenant } from '../../presentation/responses.ts'
import { RejectedError, type Call } from '../api/call.ts'
import { listConsumers } from '../api/consumers.ts'
import { tenantPath } from '../api/paths.ts'
import { readChanges } from './revert-write.ts'
import type { Write } from './undo-write.ts'

/** Finds the tenants of a write by their ids, because a name can pass to another tenant. */
export class WrittenTenants {
  readonly #call: Call
  readonly #write: Write
  /** The names of the tenants without those of their descendants. */
  readonly #topmost: string[]
  /** By name. Null for a tenant that the write has deleted. */
  readonly #ids = new Map<string, string | null>()

  constructor (call: Call, write: Write & { tenants?: string[] }) {
    const names = [...new Set(write.tenants ?? [write.tenant])]
    this.#call = call
    this.#write = write
    this.#topmost = names.filter((name) => !names.some((other) => name.startsWith(`${other}/`)))
  }

  /** Returns the ids of the topmost tenants that still exist. */
  async ids (): Promise<string[]> {
    for (const name of this.#topmost) {
      if (!this.#ids.has(name)) this.#ids.set(name, await this.#readId(name))
    }
    return this.#topmost.flatMap((name) => this.#ids.get(name) ?? [])
  }

  /** Call this only for a tenant that `ids` has returned. */
  idOf (name: string): string {
    return this.#ids.get(name)!
  }

  /** Lists the consumers of each tenant, with their progress up to the write. */
  async listConsumers (): Promise<ConsumerList[]> {
    const query = `limit=100000&until=${this.#write.revision}`
    const lists: ConsumerList[] = []
    for (const id of await this.ids()) lists.push(await listConsumers(this.#call, id, query))
    return lists
  }

  async #readId (name: string): Promise<string | null> {
    try {
      const path = `${tenantPath(name)}?consistency=linearizable`
      return (await this.#call<Tenant>('GET', path)).body.id
    } catch (error) {
      if (isMissingTenant(error) && await this.#hasDeleted(name)) return null
      throw error
    }
  }

  async #hasDeleted (name: string): Promise<boolean> {
    const { previous, revision } = this.#write
    const changes = await readChanges(this.#call, {}, previous, revision)
    return changes.some(({ type, tenant }) => type === 'tenant-delete' && isWithin(name, tenant!))
  }
}

export function isMissingTenant (error: unknown): boolean {
  return error instanceof RejectedError && error.code === 'TENANT_NOT_FOUND'
}

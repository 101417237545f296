import type { TestNode } from '../../test/support/node.ts'

let tenants = 0

/** A tenant with the collection `settings`. */
export class Tenant {
  readonly name: string
  readonly node: TestNode

  constructor (node: TestNode, name: string) {
    this.node = node
    this.name = name
  }

  /** Creates a tenant with a new name and one key. */
  static async create (node: TestNode): Promise<Tenant> {
    const tenant = new Tenant(node, `tenant-${++tenants}`)
    await node.post('/tenants', { name: tenant.name })
    await node.post(`/tenants/${tenant.name}/collections`, { name: 'settings' })
    await tenant.put('first', 1)
    return tenant
  }

  /** Resolves to the revision. */
  async put (key: string, data: unknown): Promise<number> {
    return this.#write('PUT', key, { data })
  }

  async delete (key: string): Promise<number> {
    return this.#write('DELETE', key)
  }

  async #write (method: 'PUT' | 'DELETE', key: string, body?: object): Promise<number> {
    const path = `/tenants/${encodeURIComponent(this.name)}/collections/settings/keys/${encodeURIComponent(key)}`
    const response = await this.node.request(method, path, body)
    if (response.status >= 300) throw new Error(response.text)
    return response.body.revision
  }
}

/** Collection for paths that have no slash. */
export const defaultCollection = 'default'

/**
 * Splits the key of a system without collections, such as etcd or Consul. The first part is the name of the collection:
 * `/web/eu/port` and `web/eu/port` become the key `eu/port` in the collection `web`.
 */
export function splitFlatPath (path: string): { collection: string, key: string } {
  const [, collection = defaultCollection, key] = /^\/?(?:([^/]+)\/)?([^]*)$/.exec(path)!
  return { collection, key: key! }
}

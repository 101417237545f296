/** Finds out what Git manages, from the marks of `apply --git`. See docs/internals/marks.md. */
import { get, url } from './call.ts'
import { lineOf, parentOf } from './services.ts'

/** The number of keys that Git has in each collection, by tenant and then by collection. */
type KeyCounts = Map<string, Map<string, number>>

export interface Managed {
  keyCounts: KeyCounts
  /** The tenants whose mark was read, or that have none. */
  asked: Set<string>
}

const requestsMax = 12

/** Like the limit of a node. Any writer can store any content. */
const unpackedBytesMax = 4 * 1024 * 1024

/**
 * Reads marks from the top down, until they name all wanted tenants, or a level has too many tenants.
 *
 * @param readable all tenants that the caller can read
 */
export async function readManaged (wanted: string[], readable: Set<string>, signal: AbortSignal): Promise<Managed> {
  const keyCounts: KeyCounts = new Map()
  const asked = new Set<string>()
  const isNext = (tenant: string): boolean => readable.has(tenant) && !asked.has(tenant) &&
    (asked.has(parentOf(tenant)) || !readable.has(parentOf(tenant)))
  while (true) {
    const level = [...new Set(wanted.filter((tenant) => !keyCounts.has(tenant)).flatMap(lineOf))].filter(isNext)
    if (level.length === 0 || asked.size + level.length > requestsMax) return { keyCounts, asked }
    for (const top of level) {
      const { content } = await get<{ content: string | null }>(url`tenants/${top}/marks/git`, signal)
      for (const [tenant, counts] of content ? await countKeys(content) : []) {
        if (lineOf(tenant).includes(top)) keyCounts.set(tenant, counts)
      }
      asked.add(top)
    }
  }
}

async function countKeys (content: string): Promise<KeyCounts> {
  const { entries } = await unpack(content) as { entries: [id: string, [hash: string]][] | null }
  const keyCounts: KeyCounts = new Map()
  for (const [id, [hash]] of entries ?? []) {
    // Git has deleted the item.
    if (hash === '') continue
    const [tenant, collection, key] = JSON.parse(id) as [string, string | null, string | null]
    const counts = keyCounts.get(tenant) ?? new Map<string, number>()
    if (collection !== null) counts.set(collection, (counts.get(collection) ?? 0) + (key === null ? 0 : 1))
    keyCounts.set(tenant, counts)
  }
  return keyCounts
}

function unpack (content: string): Promise<unknown> {
  let bytes = 0
  const limit = new TransformStream<Uint8Array>({
    transform (chunk, output) {
      bytes += chunk.length
      if (bytes > unpackedBytesMax) output.error()
      else output.enqueue(chunk)
    },
  })
  const packed = new Blob([Uint8Array.from(atob(content), (byte) => byte.charCodeAt(0))])
  return new Response(packed.stream().pipeThrough(new DecompressionStream('gzip')).pipeThrough(limit)).json()
    .catch(() => { throw new Error('A mark of apply --git is too large, or has an unknown format.') })
}

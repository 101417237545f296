export interface Entry {
  collection: string
  key: string
  /** JSON text of the value. */
  text: string
  revision: number
  /** Milliseconds since 1970. */
  timestamp: number
  /** The source tenant, only with inheritance. */
  from?: string
}

type Collections = Record<string, Record<string, Omit<Entry, 'collection' | 'key'>>>

/** Returns all entries, sorted by collection and key. Equal entries have the same JSON text. */
export function listEntries (collections: Collections): Entry[] {
  return sorted(Object.entries(collections).flatMap(([collection, keys]) => Object.entries(keys).map(
    ([key, { text, revision, timestamp, from }]) => (
      { collection, key, text, revision, timestamp, ...from !== undefined && { from } })
  )))
}

/** Reads the entries of a tenant from GET /snapshot. */
export async function entriesOf (url: string, tenant: string, inherit = false): Promise<Entry[]> {
  const response = await fetch(`${url}/snapshot?tenant=${encodeURIComponent(tenant)}${inherit ? '&inherit=true' : ''}`)
  const text = await response.text()
  if (response.status !== 200 || !text.includes('\n{"end":')) throw new Error(`no snapshot: ${text}`)
  return sorted(text.split('\n').filter((line) => line.startsWith('{"entry":')).map((line) => {
    const { collection, key, revision, timestamp, from } = JSON.parse(line).entry
    // `data` is the last member.
    const data = line.slice(line.indexOf(',"data":') + ',"data":'.length, -'}}'.length)
    const entry = { collection, key, text: data, revision, timestamp: Date.parse(timestamp) }
    return from === undefined ? entry : { ...entry, from }
  }))
}

function sorted (entries: Entry[]): Entry[] {
  const rank = ({ collection, key }: Entry): string => `${collection}\0${key}`
  return entries.sort((a, b) => rank(a) < rank(b) ? -1 : 1)
}

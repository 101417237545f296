/** The `data` of a `collection-update` change. It switches sharing on or off, or sets or removes one schema. */
export type CollectionUpdate =
  { shared: boolean } |
  /** `schema` is compact JSON text. Null removes the schema of the pattern. */
  { pattern: string, schema: string | null }

/** Limits for the schemas of one collection. Every node keeps them in memory. */
export const schemasMax = 100
export const schemaBytesMax = 256 * 1024

const schemaMark = ',"schema":'

export function encodeCollectionUpdate (update: CollectionUpdate): Buffer {
  if ('shared' in update) return Buffer.from(`{"shared":${update.shared}}`)
  return Buffer.from(`{"pattern":${JSON.stringify(update.pattern)}${schemaMark}${update.schema ?? 'null'}}`)
}

/** Reads a result of `encodeCollectionUpdate`. The schema keeps its text, because parsing would round its numbers. */
export function decodeCollectionUpdate (data: Buffer): CollectionUpdate {
  const text = data.toString()
  // Quotes in the pattern are escaped, so the first match is the member `schema`.
  const at = text.indexOf(schemaMark)
  if (at === -1) return JSON.parse(text) as { shared: boolean }
  const { pattern } = JSON.parse(`${text.slice(0, at)}}`) as { pattern: string }
  const schema = text.slice(at + schemaMark.length, -1)
  return { pattern, schema: schema === 'null' ? null : schema }
}

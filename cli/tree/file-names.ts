import { hash } from 'node:crypto'
import { isTextFile } from '../../formats/config/file-names.ts'

/** The name of the file with the sharing and the schemas of a tenant. No collection can start with `_`. */
export const tenantStem = '_tenant'

/** Characters that have a meaning in this layout, or that some file systems do not allow. */
const special = /^[._]|[%~/\\:*?"<>|]|\.$/g

/** Windows reserves these names, also with an extension. */
const device = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i

/** File systems allow 255 bytes. The rest is for the extension. */
const stemBytesMax = 240
const shortStemLength = 40

/**
 * Returns the file name, without extension, for each collection of a tenant or for each of its child tenants. The
 * results also differ on a file system that ignores case. `nameOfStem` cannot reverse those with `~` and a hash.
 */
export function stemsOf (names: string[]): Map<string, string> {
  const counts = new Map<string, number>()
  for (const name of names) counts.set(folded(name), (counts.get(folded(name)) ?? 0) + 1)
  return new Map(names.map((name) => {
    const stem = encode(name)
    const isUsable = counts.get(folded(name)) === 1 && Buffer.byteLength(stem) <= stemBytesMax
    if (isUsable) return [name, stem]
    return [name, `${encode([...name].slice(0, shortStemLength).join(''))}~${hash('sha256', name).slice(0, 12)}`]
  }))
}

/** Returns the name of a collection or a child tenant. */
export function nameOfStem (stem: string): string {
  return stem.replace(/%([2-7][0-9A-F])/g, (_, code: string) => String.fromCharCode(parseInt(code, 16)))
}

/** Removes the extension. macOS can return names with separate accents, so the result is normalized. */
export function stemOfFile (file: string): string {
  return file.replace(/\.\w+$/, '').normalize('NFC')
}

function encode (name: string): string {
  const stem = name.replace(special, escape).replace(device, (text) => escape(text) + text.slice(1))
  // The folder of the tenant `web.yaml` would collide with the file of the collection `web`.
  return isTextFile(stem) ? stem : stem.replace(/\.(?=\w+$)/, escape)
}

/** Encodes the first character, which must be ASCII. */
function escape (text: string): string {
  return `%${text.charCodeAt(0).toString(16).toUpperCase()}`
}

function folded (name: string): string {
  return name.toLowerCase().toUpperCase().normalize('NFD')
}

import { fullFormats } from 'ajv-formats/dist/formats.js'

/** The longest text that the main thread tests. The expressions of these formats are fast up to this length. */
export const quickFormatLengthMax = 256
export const quickFormats: ReadonlySet<string> = new Set([
  'date', 'time', 'date-time', 'duration', 'uri', 'uri-reference', 'email', 'hostname', 'ipv4', 'ipv6', 'uuid',
])

/** Formats that describe a value, but reject none. */
export const uncheckedFormats = [
  'idn-email', 'idn-hostname', 'iri', 'iri-reference', 'float', 'double', 'decimal', 'password', 'binary', 'path',
  'file-path', 'directory-path', 'color',
]

/** The smallest and the largest number of each format of integers. */
export const integerFormats = new Map<string, readonly [string, string]>([8n, 16n, 32n, 64n].flatMap((bits) => [
  [`int${bits}`, [String(-(2n ** (bits - 1n))), String(2n ** (bits - 1n) - 1n)]],
  [`uint${bits}`, ['0', String(2n ** bits - 1n)]],
] as const))
integerFormats.set('int', integerFormats.get('int64')!).set('uint', integerFormats.get('uint64')!)

export const textFormats = new Map<string, (text: string) => boolean>()
for (const [name, format] of Object.entries(fullFormats)) {
  if (uncheckedFormats.includes(name) || integerFormats.has(name)) continue
  const test = (typeof format === 'object' && 'validate' in format ? format.validate : format) as RegExp | ((text: string) => boolean)
  textFormats.set(name, test instanceof RegExp ? (text) => test.test(text) : test)
}

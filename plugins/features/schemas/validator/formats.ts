import { fullFormats } from 'ajv-formats/dist/formats.js'

/** The longest text that the main thread tests. The expressions of these formats are fast up to this length. */
export const quickFormatLengthMax = 256
export const quickFormats: ReadonlySet<string> = new Set([
  'date', 'time', 'date-time', 'duration', 'uri', 'uri-reference', 'url', 'email', 'hostname', 'ipv4', 'ipv6', 'uuid',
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

/* Corrections of ajv-formats. */

const original = Object.fromEntries(textFormats)

// Its `url` is a public website. Configuration names `db`, `localhost` and private addresses, with any scheme.
textFormats.set('url', (text) => {
  if (!/^[a-z][a-z\d+.-]*:\/\/(?!\/)[^\s\p{Cc}]+$/iu.test(text)) return false
  try {
    return new URL(text).hostname !== ''
  } catch {
    return false
  }
})

// It reads `http://db:port` as a path. Other schemes stay lenient, because connection strings often list several hosts.
const httpAuthority = /^https?:\/\/(?:[^/?#@]*@)?(?:\[[^\]]+\]|[^/?#@:]+)(?::\d*)?(?:[/?#]|$)/i
for (const name of ['uri', 'uri-reference']) {
  textFormats.set(name, (text) => original[name]!(text) && (!/^https?:/i.test(text) || httpAuthority.test(text)))
}

// It refuses `root@localhost`, quoted names and IP addresses (RFC 5321, 4.1.2).
const localPart = /^(?:[\w!#$%&'*+/=?^`{|}~-]+(?:\.[\w!#$%&'*+/=?^`{|}~-]+)*|"(?:[ !#-[\]-~]|\\[ -~])*")$/
textFormats.set('email', (text) => {
  const at = text.lastIndexOf('@')
  if (at === -1 || !localPart.test(text.slice(0, at))) return false
  const domain = text.slice(at + 1)
  const [, version6, address] = /^\[(IPv6:)?(.*)\]$/i.exec(domain) ?? []
  if (address === undefined) return original.hostname!(domain) && !domain.endsWith('.')
  return original[version6 === undefined ? 'ipv4' : 'ipv6']!(address)
})

// It takes `24:59:00+01:00` for a leap second.
for (const name of ['time', 'date-time', 'iso-time', 'iso-date-time']) {
  textFormats.set(name, (text) => original[name]!(text) && /(?:^|[t\s])(?:[01]\d|2[0-3]):[0-5]\d:/i.test(text))
}

// It refuses dots in the names of variables (RFC 6570, 2.3).
textFormats.set('uri-template', (text) => original['uri-template']!(text.replace(/(?<=\w)\.(?=\w)/g, '_')))

// It accepts any text that has one valid or empty line.
textFormats.set('byte', (text) => {
  const digits = text.replace(/\r?\n/g, '')
  return digits.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(digits)
})

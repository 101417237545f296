/** A program can print only a part of a secret, so each piece of this length is hidden. */
const pieceLength = 6

/** At a cut, a secret can leave less than a piece. With escapes, it needs at most this many characters. */
const remainderLengthMax = 12 * pieceLength

const controls: Record<string, string> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f' }

/** Each pattern matches one escape sequence or one other character. */
const encodings: Array<[RegExp, (unit: string) => string]> = [
  [/[^]/g, (unit) => unit],
  [/\\(?:u[\da-f]{4}|x[\da-f]{2}|[^])|[^]/gi, unescapeString],
  [/%[0-7][\da-f]|%[c-f][\da-f](?:%[89ab][\da-f])+|[^]/gi, unescapeUrl],
]

/**
 * Replaces secrets and their pieces with `***`, also if they are escaped as in a JSON string or in a URL.
 *
 * @param output `isCut` means that the start of the text is missing
 */
export function withoutSecrets ({ text, isCut }: { text: string, isCut: boolean }, secrets: string[]): string {
  const parts = secrets.flatMap(partsOf).map(withSpaces)
  const pieces = new Set(parts.flatMap(piecesOf))
  const lengths = new Set([...pieces].map(({ length }) => length))
  const hidden = new Uint8Array(text.length)
  for (const [pattern, decode] of encodings) {
    const { plain, offsets } = decodeText(text, pattern, decode)
    for (const length of lengths) {
      for (let at = 0; at + length <= plain.length; at++) {
        if (pieces.has(plain.slice(at, at + length))) hidden.fill(1, offsets[at], offsets[at + length])
      }
    }
    hidden.fill(1, offsets[plain.length - unfinishedLength(plain, parts)])
  }
  let result = ''
  const start = isCut ? remainderLengthMax : 0
  for (let at = start; at < text.length; at++) {
    if (hidden[at] === 0) result += text[at]
    else if (at === start || hidden[at - 1] === 0) result += '***'
  }
  return result
}

/** Returns the secret, and the parts that can be shorter than a piece: lines, JSON members and a password in a URL. */
function partsOf (secret: string): string[] {
  const password = /:\/\/[^/:]*:([^/]+)@/.exec(secret)?.[1] ?? ''
  const decoded = password.replace(/(%[\da-f]{2})+/gi, unescapeUrl)
  const parts = [...secret.split('\n').map((line) => line.trim()), password, decoded]
  return [secret, ...parts.filter((part) => /[\p{L}\p{N}]/u.test(part)), ...membersOf(secret).flatMap(partsOf)]
    .filter((part) => part.trim() !== '')
}

function membersOf (json: string): string[] {
  if (!/^\s*[[{]/.test(json)) return []
  const members: string[] = []
  try {
    JSON.parse(json, (_, value) => {
      if (typeof value === 'string' || typeof value === 'number') members.push(String(value))
      return value
    })
  } catch {}
  return members
}

function piecesOf (part: string): string[] {
  const length = Math.max(1, part.length - pieceLength + 1)
  return Array.from({ length }, (_, at) => part.slice(at, at + pieceLength))
}

/** A process can end in the middle of a secret. Returns the length of such a start at the end of the text. */
function unfinishedLength (text: string, parts: string[]): number {
  for (let length = Math.min(text.length, pieceLength - 1); length > 1; length--) {
    if (parts.some((part) => part.startsWith(text.slice(-length)))) return length
  }
  return 0
}

/** `offsets` has the position in the text for each character of `plain`, and for its end. */
function decodeText (
  text: string, pattern: RegExp, decode: (unit: string) => string
): { plain: string, offsets: number[] } {
  let plain = ''
  const offsets: number[] = []
  for (const { 0: unit, index } of text.matchAll(pattern)) {
    plain += unit.length === 1 ? unit : decode(unit)
    while (offsets.length < plain.length) offsets.push(index)
  }
  return { plain: withSpaces(plain), offsets: [...offsets, text.length] }
}

function unescapeString (unit: string): string {
  return unit.length > 2 ? String.fromCharCode(parseInt(unit.slice(2), 16)) : controls[unit[1]!] ?? unit[1]!
}

function unescapeUrl (unit: string): string {
  return Buffer.from(unit.replaceAll('%', ''), 'hex').toString()
}

/** A query string has `+` for a space. */
function withSpaces (text: string): string {
  return text.replaceAll('+', ' ')
}

/** Characters that look like a space or like nothing, but are text for a parser. Web pages and chats insert them. */
export const invisible = '(?! )[\\p{Zs}\\u200b\\u2060\\ufeff]'

const anywhere = new RegExp(invisible, 'u')

/** Returns the first such character in the form `U+00A0`, or null. */
export function firstInvisible (text: string): string | null {
  const found = anywhere.exec(text)?.[0]
  return found === undefined ? null : `U+${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`
}

/** Adds a likely cause to the message of a syntax error at this offset, because an editor does not show it. */
export function withInvisibleHint (message: string, text: string, offset: number): string {
  const line = /[^\n]*/y
  line.lastIndex = text.slice(0, offset).lastIndexOf('\n') + 1
  const code = firstInvisible(line.exec(text)![0])
  return code === null ? message : `${message}\nThe line contains the invisible character ${code}. Replace it with an ordinary space.`
}

/** A word processor has replaced the quotes around a text. */
export const typographicQuotes = /^[“„‘][^]*[”“’]$/

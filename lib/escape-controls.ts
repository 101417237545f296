/**
 * Characters that a terminal executes instead of showing them, or that reorder the text around them (Unicode Standard
 * Annex 9, section 2).
 */
const controls = /[\p{Control}\p{Bidi_Control}\u2028\u2029]/gu

/** Returns a text that a terminal shows on one line. The escapes are those of JSON, such as `\u001b`. */
export function escapeLine (text: string): string {
  return text.replace(controls, escape)
}

/** Like `escapeLine`, but only for the characters below the space. Keys, messages and JSON texts never have them. */
export function escapeAsciiControls (text: string): string {
  return text.replace(controls, (character) => character < ' ' ? escape(character) : character)
}

/** Like `escapeLine`, but keeps tabs and line ends. JSON stays valid and has the same value. */
export function escapeControls (text: string): string {
  return text.replace(controls, (character, at: number) => (
    character === '\n' || character === '\t' || text.startsWith('\r\n', at) ? character : escape(character)))
}

/**
 * Characters that hide or reorder text. Tabs and line feeds are layout. Persian, Hindi and emoji need the joiners and
 * U+FE0F, but ASCII does not.
 */
export const invisible = new RegExp(
  String.raw`((?![\t\n]|(?<=\P{ASCII})(?:\u200c|\u200d|\ufe0f)|\ufe0f\u20e3)` +
  String.raw`[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}])`, 'gu')

/** Ignores the carriage returns of line ends. */
export function hasInvisible (text: string): boolean {
  return text.replaceAll('\r\n', '\n').search(invisible) !== -1
}

/** Returns a text in which a person sees each character. Keeps tabs and line feeds. */
export function escapeInvisible (text: string): string {
  return text.replace(invisible, (character) => character.split('').map(escape).join(''))
}

const shortEscapes: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

function escape (character: string): string {
  return shortEscapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
}

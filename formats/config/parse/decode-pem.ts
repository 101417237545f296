import { encodingOf } from './decode-text.ts'

/**
 * Returns the text of a PEM file in the form that OpenSSL reads. OpenSSL skips or rejects blocks that are indented,
 * have CR as their line end, or follow a byte order mark inside of a joined file. Text between the blocks can have any
 * encoding.
 */
export function decodePem (bytes: Uint8Array): string {
  const lines = new TextDecoder(encodingOf(bytes)).decode(bytes).split(/\r\n?|\n/)
  return lines.map((line) => line.replaceAll('\u200b', '').trim()).join('\n')
}

import { stdout } from 'node:process'
import { StringDecoder } from 'node:string_decoder'
import type { WriteStream } from 'node:tty'
import { styleText } from 'node:util'
import { escapeAsciiControls, escapeControls, escapeLine } from '../../lib/escape-controls.ts'

/** Encloses the control sequences of this program. It is random and never printed, so that no data can contain it. */
let mark: string | undefined

/**
 * Makes a stream escape all control characters if it is a terminal, except those from `control` and `styled`. Pipes and
 * files get the exact data. Data could otherwise hide a line of a diff, or write to the clipboard. The stream does this
 * for all commands, so that none can forget it.
 */
export function guardTerminal (stream: WriteStream): void {
  if (!stream.isTTY) return
  mark ??= `\0${crypto.randomUUID()}`
  const write = stream.write.bind(stream) as (text: string, ...rest: unknown[]) => boolean
  // A chunk can end inside a character.
  const decoder = new StringDecoder()
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    const parts = (typeof chunk === 'string' ? chunk : decoder.write(chunk)).split(mark!)
    return write(parts.map((part, index) => index % 2 === 0 ? escapeControls(part) : part).join(''), ...rest)
  }
}

/** Returns a text that passes the guard of a terminal unchanged. Use the result only if the stream is a terminal. */
export function control (sequence: string): string {
  return `${mark ?? ''}${sequence}${mark ?? ''}`
}

/** Adds a style to a text for standard output, if this is a terminal with colors. */
export function styled (style: Parameters<typeof styleText>[0], text: string): string {
  const [start = '', end = ''] = styleText(style, ' ').split(' ')
  return stdout.isTTY ? control(start) + text + control(end) : start + text + end
}

/** Returns a part of a line for standard output. It cannot imitate other lines or columns, also in a pipe. */
export function inLine (text: string): string {
  return stdout.isTTY ? escapeLine(text) : escapeAsciiControls(text)
}

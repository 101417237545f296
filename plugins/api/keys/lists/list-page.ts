import { hash } from 'node:crypto'
import { keyHead, originOf, type Origin, type ShownValue } from '../render.ts'

/**
 * A key, ready for a response. Its strings are binary: each character is one byte of UTF-8. Such strings have the order
 * of the store, need less memory than small buffers, and keep no larger buffer in memory.
 */
export interface ListedKey {
  name: string
  /** In decimal, because each list joins the revisions for its entity tag. */
  revision: string
  /** The JSON object with `data`, but without `from` and `overrides`. */
  text: string
  dataBytes: number
  /** Length of the previous value that the key keeps. */
  previousLength: number
}

export interface ListPage {
  keys: ListedKey[]
  /** The members `from` and `overrides` of each key, as binary strings. Empty without `inherit=true`. */
  origins: string[]
  /** The key after which the next page starts. Null for the last page. */
  next: string | null
}

const notAscii = /[^\0-\x7f]/

export function binaryOf (text: string): string {
  return notAscii.test(text) ? Buffer.from(text).toString('latin1') : text
}

export function textOf (binary: string): string {
  return Buffer.from(binary, 'latin1').toString()
}

/** @param value has no origin */
export function listedKey (value: ShownValue): ListedKey {
  const { key, revision, data, previousJson = '' } = value
  // Unlike `+`, `join` returns one flat string.
  const text = [binaryOf(keyHead(value)), dataMark, data.toString('latin1'), '}'].join('')
  return {
    name: binaryOf(key), revision: String(revision), text, dataBytes: data.length, previousLength: previousJson.length,
  }
}

export function originText (origin: Origin): string {
  return binaryOf(originOf(origin).text)
}

/** Converts a page from the store. */
export function listPageOf ({ values, next }: { values: ShownValue[], next: string | null }): ListPage {
  const keys = values.map((value) => listedKey(value.from === undefined ? value : { ...value, from: undefined }))
  return { keys, origins: values[0]?.from === undefined ? [] : values.map(originText), next }
}

const dataMark = ',"data":'
const comma = 0x2c

/** Renders a page as JSON. Copies the stored bytes of the values without parsing them. */
export function renderPage ({ keys, origins, next }: ListPage, withData: boolean): Buffer {
  const texts = keys.map(({ text, dataBytes }, at) => {
    const shown = withData ? text : `${text.slice(0, -(dataMark.length + dataBytes + 1))}}`
    if (origins.length === 0) return shown
    // Quotes in the key are escaped, so the first match is the member after the key.
    const end = text.indexOf(',"revision":')
    return `${shown.slice(0, end)}${origins[at]}${shown.slice(end)}`
  })
  const [start, end] = ['{"keys":[', `],"next":${binaryOf(JSON.stringify(next))}}`]
  const commas = Math.max(texts.length - 1, 0)
  // A page can be larger than the longest string.
  const body = Buffer.allocUnsafe(texts.reduce((sum, text) => sum + text.length, start.length + commas + end.length))
  let offset = body.write(start)
  for (let at = 0; at < texts.length; at++) {
    if (at > 0) body[offset++] = comma
    offset += body.write(texts[at]!, offset, 'latin1')
  }
  body.write(end, offset, 'latin1')
  return body
}

/** The entity tag of `renderPage`. A revision identifies a key and its value, so the values need not be hashed. */
export function etagOfPage ({ keys, origins, next }: ListPage, withData: boolean): string {
  const content = `${withData} ${keys.map(({ revision }) => revision).join()} ${origins.join('')} ${JSON.stringify(next)}`
  return `"${hash('sha256', content, 'hex').slice(0, 32)}"`
}

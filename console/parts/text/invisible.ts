/**
 * Shows characters that would otherwise hide or reorder text as markers such as `<U+202E>`. The editor is a plain text
 * field with the same markers, because an editor library would be larger than the whole console.
 */
import { Fragment, h, options, type ComponentChildren } from 'preact'
import { invisible } from '../../../lib/escape-controls.ts'

const marker = /<U\+([0-9A-F]{4,5})>/g

function markerOf (character: string): string {
  return `<U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}>`
}

/** Returns the character that `fromMarkers` makes of a marker, or null if the marker is ordinary text. */
function characterOf (digits: string): string | null {
  const character = String.fromCodePoint(parseInt(digits, 16))
  return character === '<' || character.search(invisible) === 0 ? character : null
}

/** Replaces invisible characters by markers, for attributes, dialogs and editors. `fromMarkers` reverses this. */
export function toMarkers (text: string): string {
  return text
    .replace(marker, (found, digits: string) => characterOf(digits) === null ? found : markerOf('<') + found.slice(1))
    .replace(invisible, markerOf)
}

export function fromMarkers (text: string): string {
  return text.replace(marker, (found, digits: string) => characterOf(digits) ?? found)
}

/** Makes Preact highlight invisible characters in the text of all elements, so that no page can forget to do so. */
export function markAllText (): void {
  const next = options.vnode
  options.vnode = (node) => {
    const { type, props } = node
    if ((typeof type === 'string' || type === Fragment) && props.children != null) props.children = marked(props.children)
    next?.(node)
  }
}

/** More elements would make the page slow. */
const highlightedMax = 5000

function marked (children: ComponentChildren): ComponentChildren {
  if (Array.isArray(children)) return children.map(marked)
  if (typeof children !== 'string' || children.search(invisible) === -1) return children
  const parts = children.split(invisible)
  return parts.length > 2 * highlightedMax ? toMarkers(children) : parts.map((part, at) => at % 2 === 0 ? part : h('mark', null, markerOf(part)))
}

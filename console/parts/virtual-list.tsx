import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

interface Props<Item> {
  label: string
  items: readonly Item[]
  /** Height of each row in pixels */
  rowHeight: number
  keyOf: (item: Item) => string | number
  /** The key of a row to scroll to, as soon as it is in the list */
  revealed?: string | undefined
  /** Called when the last row becomes visible. */
  onEnd?: () => void
  children: (item: Item) => ComponentChildren
}

/** Rows above and below the visible ones */
const spareRows = 10

/** A scrollable list that renders only its visible rows, so it can have a million items. */
export function VirtualList<Item> ({ label, items, rowHeight, keyOf, revealed, onEnd, children }: Props<Item>) {
  const box = useRef<HTMLDivElement>(null)
  const [top, setTop] = useState(0)
  const [height, setHeight] = useState(1000)
  const first = Math.max(0, Math.floor(top / rowHeight) - spareRows)
  const last = Math.min(items.length, Math.ceil((top + height) / rowHeight) + spareRows)

  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setHeight(entry!.contentRect.height))
    observer.observe(box.current!)
    return () => observer.disconnect()
  }, [])
  useEffect(() => { if (last === items.length) onEnd?.() }, [last, items.length])

  // Keeps the visible rows in place when new rows appear above them.
  const newest = useRef<string | number | null>(null)
  useLayoutEffect(() => {
    const added = newest.current === null ? 0 : items.findIndex((item) => keyOf(item) === newest.current)
    if (added > 0 && box.current!.scrollTop > 0) box.current!.scrollTop += added * rowHeight
    newest.current = items[0] === undefined ? null : keyOf(items[0])
  }, [items])

  const revealedAt = revealed === undefined ? -1 : items.findIndex((item) => keyOf(item) === revealed)
  useLayoutEffect(() => {
    const list = box.current!
    const offset = revealedAt * rowHeight - list.scrollTop
    const room = list.clientHeight - rowHeight
    if (revealedAt !== -1 && (offset < 0 || offset > room)) list.scrollTop += offset - room / 2
  }, [revealed, revealedAt === -1])

  const onKeyDown = (event: KeyboardEvent): void => {
    const row = (event.target as HTMLElement).closest('li')
    const next = event.key === 'ArrowDown' ? row?.nextElementSibling : event.key === 'ArrowUp' ? row?.previousElementSibling : null
    const target = next?.querySelector('a') ?? next?.querySelector('button')
    if (target == null) return
    event.preventDefault()
    target.focus()
  }

  return (
    <div class='list' ref={box} onScroll={(event) => setTop(event.currentTarget.scrollTop)} onKeyDown={onKeyDown}>
      <ul aria-label={label} style={{ height: `${items.length * rowHeight}px` }}>
        {items.slice(first, last).map((item, at) => (
          <li key={keyOf(item)} style={{ height: `${rowHeight}px`, top: `${(first + at) * rowHeight}px` }}>{children(item)}</li>
        ))}
      </ul>
    </div>
  )
}

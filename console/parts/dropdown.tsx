import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

interface Props {
  label: string
  /** Links and buttons, with `<hr />` between their groups */
  children: ComponentChildren
}

/** A list of links and buttons that opens on demand. A choice, Escape and a move to another element close it. */
export function Dropdown ({ label, children }: Props) {
  const element = useRef<HTMLDetailsElement>(null)
  useLayoutEffect(() => {
    const list = element.current!
    const closeFromOutside = ({ target }: Event): void => {
      if (!list.contains(target as Node)) list.open = false
    }
    const aborter = new AbortController()
    for (const type of ['click', 'focusin']) addEventListener(type, closeFromOutside, { signal: aborter.signal })
    return () => aborter.abort()
  }, [])
  const close = (): void => {
    element.current!.open = false
    element.current!.querySelector('summary')!.focus()
  }
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== 'Escape' || !element.current!.open) return
    // A dialog around the list stays open.
    event.preventDefault()
    event.stopPropagation()
    close()
  }
  return (
    <details class='more' ref={element} onKeyDown={onKeyDown}>
      <summary>{label}</summary>
      {/* It closes before the choice opens a dialog, which then returns the focus to the summary. */}
      <div class='panel' onClickCapture={close}>{children}</div>
    </details>
  )
}

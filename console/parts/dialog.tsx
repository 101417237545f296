import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { expiredEvent } from '../api/call.ts'
import { toMarkers } from './text/invisible.ts'
import { mayLeavePage } from './route.ts'

interface Props {
  label: string
  onClose: () => void
  children: ComponentChildren
}

/** A modal dialog. Escape closes it, and the focus returns to the element that opened it. */
export function Dialog ({ label, onClose, children }: Props) {
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = element.current!
    dialog.showModal()
    // The button that renews the sign-in is outside of the dialog.
    const release = (): void => {
      if (!dialog.matches(':modal')) return
      dialog.close()
      dialog.show()
    }
    addEventListener(expiredEvent, release)
    return () => {
      removeEventListener(expiredEvent, release)
      dialog.close()
    }
  }, [])
  const close = (event: Event): void => {
    event.preventDefault()
    if (mayLeavePage()) onClose()
  }
  return (
    // Browsers ignore `preventDefault` in a second `cancel` event, but not in `keydown`.
    <dialog ref={element} aria-label={toMarkers(label)} onCancel={close} onKeyDown={(event) => { if (event.key === 'Escape') close(event) }}>
      <button class='close' aria-label='Close' onClick={close}>×</button>
      {children}
    </dialog>
  )
}

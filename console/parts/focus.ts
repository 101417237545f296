/** A `ref` that moves the focus to a new element. Browsers obey `autofocus` only once for each document. */
export function takeFocus (element: HTMLElement | null): void {
  element?.focus()
}

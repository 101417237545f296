import { useLayoutEffect } from 'preact/hooks'
import { holdPage } from './route.ts'

/** Asks the user before a link, the Back button or a reload discards a changed text. */
export function useLeaveWarning (isChanged: boolean): void {
  useLayoutEffect(() => isChanged ? warnBeforeLeaving() : undefined, [isChanged])
}

function warnBeforeLeaving (): () => void {
  const release = holdPage(() => confirm('Discard your changes?'))
  const onUnload = (event: Event): void => event.preventDefault()
  addEventListener('beforeunload', onUnload)
  return () => {
    release()
    removeEventListener('beforeunload', onUnload)
  }
}

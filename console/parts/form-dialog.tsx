import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { Dialog } from './dialog.tsx'
import { Failure } from './notice.tsx'

interface Props {
  title: string
  /** Text of the button that sends the form */
  action: string
  onSubmit: (form: FormData) => Promise<void>
  onClose: () => void
  children: ComponentChildren
}

/** A dialog with a form. It stays open with the error if `onSubmit` fails. */
export function FormDialog ({ title, action, onSubmit, onClose, children }: Props) {
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    setBusy(true)
    onSubmit(new FormData(event.currentTarget as HTMLFormElement)).catch((reason: Error) => {
      setBusy(false)
      setError(reason)
    })
  }
  return (
    <Dialog label={title} onClose={onClose}>
      <form class='form' onSubmit={submit}>
        <div class='heading'><h2>{title}</h2></div>
        {children}
        <Failure error={error} />
        <div class='actions'>
          <button class='primary' disabled={isBusy}>{action}</button>
          <button type='button' onClick={onClose}>Cancel</button>
        </div>
      </form>
    </Dialog>
  )
}

import { useState } from 'preact/hooks'
import { takeFocus } from './focus.ts'
import { Failure } from './notice.tsx'

interface Props {
  /** Text of the button that opens the form */
  label: string
  /** Text of the button that sends the form */
  action?: string
  /** True for the main action of a page */
  isPrimary?: boolean
  onCreate: (name: string) => Promise<void> | void
}

/** A button that asks for the name of a new object. */
export function NameForm ({ label, action = 'Create', isPrimary = false, onCreate }: Props) {
  const [isOpen, setOpen] = useState(false)
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  if (!isOpen) return <button class={isPrimary ? 'primary' : ''} onClick={() => setOpen(true)}>{label}</button>
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    setBusy(true)
    try {
      await onCreate(String(new FormData(event.currentTarget as HTMLFormElement).get('name')))
      setOpen(false)
    } catch (reason) {
      setError(reason as Error)
    }
    setBusy(false)
  }
  return (
    <form class='name-form' onSubmit={onSubmit} onKeyDown={({ key }) => { if (key === 'Escape') setOpen(false) }}>
      <input name='name' aria-label={`${label}: name`} placeholder='Name' required ref={takeFocus} spellcheck={false} autocapitalize='off' />
      <button class='primary' disabled={isBusy}>{action}</button>
      <button type='button' onClick={() => setOpen(false)}>Cancel</button>
      <Failure error={error} />
    </form>
  )
}

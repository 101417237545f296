import { useState } from 'preact/hooks'
import type { Rule, RuleList } from '../../../presentation/responses.ts'
import { call, get, url } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import { toMarkers } from '../../parts/text/invisible.ts'
import { useLoaded } from '../../api/load.ts'
import { Failure, Warnings } from '../../parts/notice.tsx'
import { Table } from '../../parts/table.tsx'
import { FormDialog } from '../../parts/form-dialog.tsx'
import { RightsFields, rightsOf, RightsView } from './rights.tsx'

/** The rights of people and groups. Only administrators can change them. */
export function Rules () {
  const { admin } = useCaller()
  const { value, error, reload } = useLoaded((signal) => get<RuleList>('rules', signal), [])
  /** Null for a new rule. Undefined if the dialog is closed. */
  const [edited, setEdited] = useState<Rule | null>()
  const [writeError, setWriteError] = useState<Error>()
  const [warnings, setWarnings] = useState<string[]>([])
  const finish = (): void => {
    setWarnings([])
    setEdited(undefined)
    setWriteError(undefined)
    reload()
  }
  const save = async (form: FormData): Promise<void> => {
    const subject = edited?.subject ?? String(form.get('subject'))
    if (edited === null && value?.rules.some((rule) => rule.subject === subject)) throw new Error('This subject has a rule. Edit that rule.')
    const response = await call(url`rules/${subject}`, { method: 'PUT', body: JSON.stringify(rightsOf(form)) })
    const saved = await response.json() as Rule
    finish()
    setWarnings(saved.warnings ?? [])
  }
  const remove = (subject: string): void => {
    if (confirm(`Delete the rule for ${toMarkers(subject)}?`)) call(url`rules/${subject}`, { method: 'DELETE' }).then(finish, setWriteError)
  }
  const headings = ['Subject', 'Rights', ...admin ? ['Actions'] : []]
  return (
    <section>
      <div class='heading'>
        <h2>Rules</h2>
        {admin && <button class='primary' onClick={() => setEdited(null)}>New rule</button>}
      </div>
      <Failure error={writeError ?? error} />
      <Warnings warnings={warnings} />
      {value?.rules.length === 0 && <p class='muted'>There are no rules. A rule gives rights to a person or a group.</p>}
      {value !== undefined && value.rules.length > 0 && (
        <Table
          label='List of rules' headings={headings}
          rows={value.rules.map((rule) => [
            <b key='subject' class='wrapped'>{rule.subject}</b>,
            <RightsView key='rights' rights={rule} />,
            <span key='actions' class='labelled'>
              <button aria-label={toMarkers(`Edit ${rule.subject}`)} class='quiet' onClick={() => setEdited(rule)}>Edit</button>
              <button aria-label={toMarkers(`Delete ${rule.subject}`)} class='quiet danger' onClick={() => remove(rule.subject)}>Delete</button>
            </span>,
          ].slice(0, headings.length))}
        />
      )}
      {edited !== undefined && (
        <FormDialog title={edited === null ? 'New rule' : `Rule for ${edited.subject}`} action='Save' onSubmit={save} onClose={() => setEdited(undefined)}>
          {edited === null && (
            <>
              <label>Subject<input name='subject' required autoFocus spellcheck={false} autocapitalize='off' autocomplete='off' /></label>
              <p class='hint muted'>user:NAME for the files and certificates, or user:ISSUER:NAME, group:ISSUER:GROUP or claim:ISSUER:CLAIM=VALUE.</p>
            </>
          )}
          <RightsFields rights={edited ?? undefined} offered={{ admin: true, metrics: true }} />
          {edited !== null && <div class='muted'>Saving replaces these rights: <RightsView rights={edited} /></div>}
        </FormDialog>
      )}
    </section>
  )
}

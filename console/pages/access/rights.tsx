import type { Caller } from '../../../model/api/responses.ts'

export type Rights = Pick<Caller, 'read' | 'write' | 'admin' | 'metrics'>

export function RightsView ({ rights: { read, write, admin, metrics } }: { rights: Rights }) {
  const roles = [admin && 'admin', metrics && 'metrics'].filter((role) => role !== false)
  return (
    <div class='wrapped'>
      {Object.entries({ read, write }).map(([role, names]) => names.length > 0 && (
        <div key={role}><span class='badge'>{role}</span> {names.join(', ')}</div>
      ))}
      <div>{roles.map((role) => <span key={role}><span class='badge rename'>{role}</span> </span>)}</div>
      {read.length + write.length + roles.length === 0 && <span class='muted'>none</span>}
    </div>
  )
}

/**
 * Fields of a form for `rightsOf`.
 *
 * @param offered the roles without tenants that the user can grant
 */
export function RightsFields ({ rights, offered }: { rights?: Rights | undefined, offered: Pick<Rights, 'admin' | 'metrics'> }) {
  return (
    <>
      <div class='fields'>
        <label>Read<textarea name='read' rows={2} spellcheck={false} autocapitalize='off' defaultValue={rights?.read.join('\n') ?? ''} /></label>
        <label>Write<textarea name='write' rows={2} spellcheck={false} autocapitalize='off' defaultValue={rights?.write.join('\n') ?? ''} /></label>
      </div>
      <p class='hint muted'>One tenant in each line, such as acme/staging, */staging or *. A right includes the descendants. Write does not include read.</p>
      {offered.admin && <label class='choice'><input type='checkbox' name='admin' defaultChecked={rights?.admin} />Admin: manage the cluster and all access</label>}
      {offered.metrics && <label class='choice'><input type='checkbox' name='metrics' defaultChecked={rights?.metrics} />Metrics</label>}
    </>
  )
}

export function rightsOf (form: FormData): Rights {
  const namesOf = (field: string): string[] => (
    [...new Set(String(form.get(field)).split('\n').map((name) => name.trim()).filter((name) => name !== ''))])
  return { read: namesOf('read'), write: namesOf('write'), admin: form.has('admin'), metrics: form.has('metrics') }
}

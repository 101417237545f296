import { tenantRoles } from '../../../model/access.ts'
import type { Caller } from '../../../presentation/responses.ts'

const clusterRoles = ['admin', 'audit', 'metrics'] as const

export type Rights = Pick<Caller, typeof tenantRoles[number] | typeof clusterRoles[number]>

const labels = { read: 'Read', write: 'Write', propose: 'Propose', approve: 'Approve' }

export function RightsView ({ rights }: { rights: Rights }) {
  const onTenants = tenantRoles.filter((role) => (rights[role] ?? []).length > 0)
  const onCluster = clusterRoles.filter((role) => rights[role])
  return (
    <div class='wrapped'>
      {onTenants.map((role) => <div key={role}><span class='badge'>{role}</span> {rights[role]!.join(', ')}</div>)}
      <div>{onCluster.map((role) => <span key={role}><span class='badge rename'>{role}</span> </span>)}</div>
      {onTenants.length + onCluster.length === 0 && <span class='muted'>none</span>}
    </div>
  )
}

/**
 * Fields of a form for `rightsOf`.
 *
 * @param offered the roles without tenants that the user can grant
 */
export function RightsFields ({ rights, offered }: { rights?: Rights | undefined, offered: Pick<Rights, 'admin' | 'audit' | 'metrics'> }) {
  return (
    <>
      <div class='fields roles'>
        {tenantRoles.map((role) => (
          <label key={role}>
            {labels[role]}
            <textarea name={role} rows={2} spellcheck={false} autocapitalize='off' defaultValue={rights?.[role]?.join('\n') ?? ''} />
          </label>
        ))}
      </div>
      <p class='hint muted'>
        One tenant in each line, such as acme/staging, */staging or *. A right includes the descendants.
        Write needs no approval, and includes propose. No other role includes read.
      </p>
      {offered.admin && <label class='choice'><input type='checkbox' name='admin' defaultChecked={rights?.admin} />Admin: manage the cluster and all access</label>}
      {(offered.admin || offered.audit) && (
        <label class='choice'><input type='checkbox' name='audit' defaultChecked={rights?.audit} />Audit: see the rules, the tokens and the audit log</label>
      )}
      {offered.metrics && <label class='choice'><input type='checkbox' name='metrics' defaultChecked={rights?.metrics} />Metrics</label>}
    </>
  )
}

export function rightsOf (form: FormData): Rights {
  const namesOf = (field: string): string[] => (
    [...new Set(String(form.get(field)).split('\n').map((name) => name.trim()).filter((name) => name !== ''))])
  const rights: Rights = { read: namesOf('read'), write: namesOf('write'), admin: form.has('admin'), metrics: form.has('metrics') }
  // During an upgrade, the request can reach a node that rejects the following fields.
  for (const role of ['propose', 'approve'] as const) if (namesOf(role).length > 0) rights[role] = namesOf(role)
  if (form.has('audit')) rights.audit = true
  return rights
}

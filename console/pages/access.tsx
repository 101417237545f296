import { Audit } from './access/audit.tsx'
import { Issuers } from './access/issuers.tsx'
import { Rules } from './access/rules.tsx'
import { Tokens } from './access/tokens.tsx'
import { useCaller } from '../api/caller.ts'
import { Notice } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'

const parts = { tokens: 'Tokens', rules: 'Rules', audit: 'Audit log' }

/** The tokens of the caller. Rules and the audit log for administrators and auditors. */
export function AccessPage ({ part = 'tokens' }: { part: string | undefined }) {
  const { identity, admin, audit, permissive } = useCaller()
  return (
    <>
      <div class='heading'>
        <h1>Access</h1>
        {(admin || audit) && (
          <nav class='tabs' aria-label='Access'>
            {Object.entries(parts).map(([name, title]) => (
              <a key={name} class='button' href={link(['access', name])} aria-current={name === part ? 'page' : undefined}>{title}</a>
            ))}
          </nav>
        )}
      </div>
      {permissive && (
        <Notice kind='warning'>
          <b>Roles are not enforced yet, so every caller has all permissions.</b> List the missing roles
          with <code>changewell auth check</code>, and then run <code>changewell auth enforce</code>.
        </Notice>
      )}
      {identity === null && admin && !permissive && (
        <Notice kind='warning'>
          <b>Everyone can administer this cluster without signing in.</b> If authentication is off, switch it on
          with <code>changewell auth enable</code>. Add <code>--permissive</code> if clients are running.
        </Notice>
      )}
      {part === 'rules' ? <Rules /> : part === 'audit' ? <Audit /> : <Tokens />}
      {part === 'rules' && admin && <Issuers />}
    </>
  )
}

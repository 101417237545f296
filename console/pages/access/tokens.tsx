import { useState } from 'preact/hooks'
import type { Caller, IssuedToken, RevokedTokens, Token, TokenPage } from '../../../presentation/responses.ts'
import { call, get, url } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import { listText } from '../../parts/text/format.ts'
import { toMarkers } from '../../parts/text/invisible.ts'
import { usePages } from '../../api/load.ts'
import { Dialog } from '../../parts/dialog.tsx'
import { Moment } from '../../parts/moment.tsx'
import { Failure, Warnings } from '../../parts/notice.tsx'
import { Table } from '../../parts/table.tsx'
import { FormDialog } from '../../parts/form-dialog.tsx'
import { RightsFields, rightsOf, RightsView } from './rights.tsx'

type Task = { type: 'create' } | { type: 'rotate', name: string } | { type: 'secret', token: IssuedToken }

const day = 86_400
const lifetimes = { '1 day': day, '30 days': 30 * day, '90 days': 90 * day, '1 year': 365 * day }
const overlaps = { '1 hour': 3600, '1 day': day, '7 days': 7 * day, 'No longer': 0 }

/** The tokens that the caller manages. */
export function Tokens () {
  const caller = useCaller()
  const [task, setTask] = useState<Task>()
  const [attempt, setAttempt] = useState(0)
  const [writeError, setWriteError] = useState<Error>()
  const { items, isComplete, error, more } = usePages<Token, string>(async (after, signal) => {
    const { tokens, next } = await get<TokenPage>(`tokens?limit=100${after === null ? '' : url`&after=${after}`}`, signal)
    return { items: tokens, next }
  }, [attempt])
  const close = (): void => setTask(undefined)
  const reload = (): void => {
    setWriteError(undefined)
    setAttempt((count) => count + 1)
  }
  const issue = async (address: string, fields: object, form: FormData): Promise<void> => {
    const lifetime = form.get('lifetime')
    const body = JSON.stringify({ ...fields, ...lifetime !== '' && { expiresSeconds: Number(lifetime) } })
    setTask({ type: 'secret', token: await (await call(address, { method: 'POST', body })).json() as IssuedToken })
  }
  const revoke = async (name: string): Promise<void> => {
    const { revoked } = await (await call(url`tokens/${name}?dryRun=true`, { method: 'DELETE' })).json() as RevokedTokens
    const others = revoked.filter((other) => other !== name)
    const question = [
      `Revoke ${name}? Programs that use it lose access at once.`,
      ...others.length > 0 ? [`This also revokes the tokens that it has created: ${listText(others)}.`] : [],
      ...revoked.some((other) => `token:${other}` === caller.identity) ? ['This signs you out.'] : [],
    ]
    if (!confirm(toMarkers(question.join(' ')))) return
    await call(url`tokens/${name}`, { method: 'DELETE' })
    reload()
  }
  return (
    <section>
      <div class='heading'>
        <h2>Tokens</h2>
        <button class='primary' onClick={() => setTask({ type: 'create' })}>New token</button>
      </div>
      <Failure error={writeError ?? error} />
      {isComplete && items.length === 0 && <p class='muted'>You manage no tokens.</p>}
      {items.length > 0 && (
        <Table
          label='List of tokens' headings={['Name', 'Rights', 'Creator', 'Expiry', 'Last use', 'Actions']}
          rows={items.map((token) => [
            <b key='name'>{token.name}</b>,
            <RightsView key='rights' rights={token} />,
            token.creator,
            <Expiry key='expiry' token={token} />,
            token.lastUsedAt === null ? 'never' : <Moment key='use' time={token.lastUsedAt} />,
            mayManage(caller, token) && (
              <span key='actions' class='labelled'>
                <button aria-label={`Rotate ${token.name}`} class='quiet' onClick={() => setTask({ type: 'rotate', name: token.name })}>Rotate</button>
                <button aria-label={`Revoke ${token.name}`} class='quiet danger' onClick={() => { revoke(token.name).catch(setWriteError) }}>Revoke</button>
              </span>
            ),
          ])}
        />
      )}
      {!isComplete && items.length > 0 && <div class='actions'><button onClick={more}>Show more tokens</button></div>}
      {task?.type === 'create' && (
        <FormDialog title='New token' action='Create' onClose={close} onSubmit={(form) => issue('tokens', { name: form.get('name'), ...rightsOf(form) }, form)}>
          <div class='fields'>
            <label>Name<input name='name' required autoFocus spellcheck={false} autocapitalize='off' autocomplete='off' /></label>
            <Duration label='Lifetime' name='lifetime' choices={{ ...lifetimes, 'As long as your rights': '' }} chosen='90 days' />
          </div>
          <RightsFields offered={caller} />
          <div class='muted'>A token can have at most your rights: <RightsView rights={caller} /></div>
        </FormDialog>
      )}
      {task?.type === 'rotate' && (
        <FormDialog
          title={`Rotate ${task.name}`} action='Rotate' onClose={close}
          onSubmit={(form) => issue(url`tokens/${task.name}/rotate`, { overlapSeconds: Number(form.get('overlap')) }, form)}
        >
          <p>The token gets a new secret, and keeps its rights.</p>
          <div class='fields'>
            <Duration label='The previous secret still works for' name='overlap' choices={overlaps} chosen='1 hour' />
            <Duration label='Lifetime' name='lifetime' choices={{ Unchanged: '', ...lifetimes }} chosen='Unchanged' />
          </div>
        </FormDialog>
      )}
      {/* If the caller has rotated its own token, an earlier reload could open the sign-in page. */}
      {task?.type === 'secret' && <Secret token={task.token} onClose={() => { close(); reload() }} />}
    </section>
  )
}

/** The list of an auditor also has the tokens of others. For an auditor who can write, the node decides. */
function mayManage ({ identity, admin, audit, write }: Caller, { name, creator }: Token): boolean {
  const isOnlyAuditor = audit === true && !admin && write.length === 0
  return !isOnlyAuditor || identity === creator || identity === `token:${name}`
}

function Duration ({ label, name, choices, chosen }: { label: string, name: string, choices: Record<string, number | ''>, chosen: string }) {
  const [value, setValue] = useState(String(choices[chosen]))
  return (
    <label>
      {label}
      <select name={name} value={value} onChange={({ currentTarget }) => setValue(currentTarget.value)}>
        {Object.entries(choices).map(([text, seconds]) => <option key={text} value={seconds}>{text}</option>)}
      </select>
    </label>
  )
}

function Secret ({ token, onClose }: { token: IssuedToken, onClose: () => void }) {
  const [copy, setCopy] = useState('')
  const onCopy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(token.secret)
      setCopy('Copied.')
    } catch {
      // Browsers allow this only with HTTPS or on localhost.
      setCopy('The browser does not allow copying here. Select the secret, and copy it with the keyboard.')
    }
  }
  return (
    <Dialog label={`Secret of ${token.name}`} onClose={onClose}>
      <div class='form'>
        <div class='heading'><h2>Secret of {token.name}</h2></div>
        <Warnings warnings={token.warnings ?? []} />
        <p><b>Copy the secret now.</b> The cluster stores only its hash, and cannot show it again.</p>
        <input class='secret' aria-label='Secret' readOnly autoFocus value={token.secret} onFocus={({ currentTarget }) => currentTarget.select()} />
        <div class='actions'>
          <button class='primary' onClick={onCopy}>Copy</button>
          <button onClick={onClose}>Done</button>
        </div>
        <p class='muted' role='status'>{copy}</p>
      </div>
    </Dialog>
  )
}

function Expiry ({ token: { expiresAt, previousExpiresAt } }: { token: Token }) {
  const isOver = expiresAt !== null && Date.parse(expiresAt) <= Date.now()
  return (
    <>
      {isOver && <><span class='state rejected'>expired</span> </>}
      {expiresAt === null ? 'never' : <Moment time={expiresAt} />}
      {previousExpiresAt !== null && <div class='muted'>previous secret <Moment time={previousExpiresAt} /></div>}
    </>
  )
}

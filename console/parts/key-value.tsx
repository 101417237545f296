import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { WrittenKey } from '../../model/api/responses.ts'
import { ApiError, call, url } from '../api/call.ts'
import { canRead, canWrite, useCaller } from '../api/caller.ts'
import { takeFocus } from './focus.ts'
import { timeText } from './text/format.ts'
import { toMarkers } from './text/invisible.ts'
import { callInCollection, readKey, type Place, type StoredKey } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { link } from './route.ts'
import { checkValue } from './text/violations.ts'
import type { Written } from '../api/written.ts'
import { DiffView } from './diff-view.tsx'
import { Expiry, isTemporary, LifetimeChoice, ReturnChoice, type Lifetime } from './expiry.tsx'
import { Failure, Notice } from './notice.tsx'
import { Reach, readReach, reachText } from './reach.tsx'
import { SimilarKey } from './similar-key.tsx'
import { sourceOf } from './source.tsx'
import { ValueEditor } from './value-editor.tsx'
import { ValueView } from './value-view.tsx'

interface Props extends Place {
  name: string
  title: ComponentChildren
  onWritten: (written: Written) => void
  /** More buttons. The value is null if the key does not exist. */
  actions?: (value: StoredKey | null) => ComponentChildren
  /** Content below the value, while the editor is closed */
  children: (value: StoredKey | null, reload: () => void) => ComponentChildren
}

/** The own or inherited value of a key. Callers with the write role can edit, override, reset and delete it. */
export function KeyValue ({ tenant, collection, name, title, onWritten, actions, children }: Props) {
  const place = { tenant, collection }
  const mayWrite = canWrite(useCaller(), tenant)
  const { value: current, error, reload } = useLoaded((signal) => readKey(place, name, signal), [])
  /** The value that the user edits; null for a new key. Undefined if the editor is closed. */
  const [edited, setEdited] = useState<StoredKey | null>()
  /** True after another write has prevented saving */
  const [isRejected, setRejected] = useState(false)
  const [isResetting, setResetting] = useState(false)
  const [message, setMessage] = useState('')
  const [chosenLifetime, setLifetime] = useState<Lifetime>()
  const [returns, setReturns] = useState(true)
  const [writeError, setWriteError] = useState<Error>()
  if (current === undefined) return <Failure error={error} />

  const replaced = isRejected ? current : edited ?? null
  const replacesOwn = replaced !== null && sourceOf(tenant, replaced) !== 'inherited'
  const offersSame = replacesOwn && isTemporary(replaced)
  const lifetime = chosenLifetime !== undefined && chosenLifetime !== 'same' ? chosenLifetime : offersSame ? 'same' : 'never'
  const hasPermanentValue = replacesOwn && (!offersSame || replaced.previousJson !== undefined)
  const offersReturn = hasPermanentValue && lifetime !== 'never' && lifetime !== 'same'

  const save = (json: string, headers: Record<string, string>): Promise<Response> => {
    const note = message === '' ? {} : { message }
    // Only a patch keeps the TTL or the lease of a key.
    if (lifetime === 'same') {
      return callInCollection(place, `${url`keys/${name}`}?${new URLSearchParams(note)}`, {
        method: 'PATCH', headers: { ...headers, 'content-type': 'application/json-patch+json' }, body: `[{"op":"replace","path":"","value":${json}}]`,
      })
    }
    const expiry = { ttlSeconds: Number(lifetime), ...offersReturn && returns && { keepPrevious: true } }
    const fields = JSON.stringify({ ...note, ...lifetime !== 'never' && expiry }).slice(1)
    return callInCollection(place, url`keys/${name}`, { method: 'PUT', headers, body: `{"data":${json}${fields === '}' ? '' : ','}${fields}` })
  }
  /** @param verb describes the write after it has succeeded */
  const write = async (verb: string, base: StoredKey | null, json?: string): Promise<void> => {
    const headers = base === null ? { 'if-none-match': '*' } : { 'if-match': `"${base.revision}"` }
    try {
      const response = await (json === undefined
        ? call(url`tenants/${tenant}/collections/${collection}/keys/${name}`, { method: 'DELETE', headers })
        : save(json, headers))
      const { revision } = await response.json() as WrittenKey
      close()
      onWritten({ text: `${verb} ${name} in ${tenant}`, tenant, previous: revision - 1, revision })
    } catch (reason) {
      const isConflict = reason instanceof ApiError && (reason.code === 'PRECONDITION_FAILED' || reason.code === 'KEY_NOT_FOUND')
      if (isConflict && json !== undefined) setRejected(true)
      setWriteError(isConflict && json !== undefined ? undefined : reason as Error)
      // Another request would open the sign-in page and discard the text.
      if (reason instanceof ApiError && reason.status === 401) return
    }
    reload()
  }
  const close = (): void => {
    setMessage('')
    setLifetime(undefined)
    setReturns(true)
    setEdited(undefined)
    setRejected(false)
    setResetting(false)
    setWriteError(undefined)
  }
  const remove = async (): Promise<void> => {
    const reach = reachText((await readReach(place, [name])).keys)
    if (confirm(toMarkers([`Delete ${name}?`, ...reach].join(' ')))) await write('Deleted', current)
  }
  const isEditing = edited !== undefined
  const source = current === null ? null : sourceOf(tenant, current)
  const showsReset = isResetting && source === 'overridden'
  const isIdle = !isEditing && !showsReset
  return (
    <>
      <div class='heading'>
        {title}
        {mayWrite && isIdle && (
          <button class='primary' onClick={() => setEdited(current)}>{source === null ? 'Create' : source === 'inherited' ? 'Override' : 'Edit'}</button>
        )}
        {mayWrite && isIdle && source === 'overridden' && <button onClick={() => setResetting(true)}>Reset to default</button>}
        {mayWrite && isIdle && source === 'own' && <button class='danger' onClick={() => { remove().catch(setWriteError) }}>Delete</button>}
        {isIdle && actions?.(current)}
      </div>
      <Failure error={writeError ?? error} />
      {current === null ? <p class='muted'>This key does not exist.</p> : <Facts {...place} value={current} />}
      {current === null && <SimilarKey {...place} name={name} />}
      {isRejected && current !== edited && (
        <Notice kind='warning'>
          <p><b>Another write changed this key while you edited it.</b> Your text is not saved.</p>
          <p>To overwrite the new value, check the differences below, and save again.</p>
        </Notice>
      )}
      {isEditing && (
        <ValueEditor
          label='Value' json={replaced?.data} allowsText onCancel={close} onSave={(json) => write('Saved', replaced, json)}
          check={(json, signal) => checkValue(place, name, json, signal)}
        >
          <Reach {...place} keys={[name]} />
          <LifetimeChoice value={lifetime} offersSame={offersSame} onChange={setLifetime} />
          {offersReturn && <ReturnChoice returns={returns} onChange={setReturns} />}
          <input
            aria-label='Message' placeholder='Message (optional)' value={message}
            onInput={({ currentTarget }) => setMessage(currentTarget.value)}
          />
        </ValueEditor>
      )}
      {showsReset && (
        <Reset {...place} value={current!} onConfirm={() => write('Reset', current)} onCancel={close} />
      )}
      {!isEditing && current !== null && <ValueView json={current.data} />}
      {isIdle && current?.previousJson !== undefined && (
        <section aria-label='Permanent value'>
          <p class='muted'>This permanent value returns after the TTL:</p>
          <ValueView json={current.previousJson} />
        </section>
      )}
      {isIdle && children(current, reload)}
    </>
  )
}

function Facts ({ tenant, collection, value }: Place & { value: StoredKey }) {
  const caller = useCaller()
  const source = sourceOf(tenant, value)
  const ancestor = source === 'inherited' ? value.from : value.overrides
  return (
    <p class='muted key-facts'>
      Revision {value.revision}, <time dateTime={value.timestamp}>{timeText(value.timestamp)}</time>
      {ancestor !== undefined && (
        <span class={`source ${source}`}>
          {source === 'inherited' ? 'inherited from ' : 'overrides '}
          {canRead(caller, ancestor) ? <a href={link(['data', ancestor, collection, value.key])}>{ancestor}</a> : ancestor}
        </span>
      )}
      <Expiry value={value} hasLink />
    </p>
  )
}

interface ResetProps extends Place {
  value: StoredKey
  onConfirm: () => void
  onCancel: () => void
}

/** Deletes an override, after it has shown the value that returns. */
function Reset ({ tenant, collection, value, onConfirm, onCancel }: ResetProps) {
  const ancestor = value.overrides!
  const mayRead = canRead(useCaller(), ancestor)
  const { value: inherited, error } = useLoaded(async (signal) => (
    mayRead ? readKey({ tenant: ancestor, collection }, value.key, signal) : null), [ancestor])
  return (
    <form class='panel plan' aria-label='Reset to default' onSubmit={(event) => { event.preventDefault(); onConfirm() }}>
      <p>This deletes the own value of {tenant}, which then inherits the value of {ancestor}.</p>
      <Failure error={error} />
      {inherited != null && <DiffView before={value.data} after={inherited.data} />}
      <Reach tenant={tenant} collection={collection} keys={[value.key]} />
      <div class='actions'>
        <button class='primary' ref={takeFocus}>Reset</button>
        <button type='button' onClick={onCancel}>Cancel</button>
      </div>
    </form>
  )
}

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { canPropose, canRead, canWrite, useCaller } from '../api/caller.ts'
import { readKey, type Place, type StoredKey } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { isSubmitted, type DryRun, type Send, type Submission } from '../api/submission.ts'
import { isConflict, writeKey, type KeyWrite } from '../api/write-key.ts'
import type { Written } from '../api/written.ts'
import { DiffView } from './diff-view.tsx'
import { Dropdown } from './dropdown.tsx'
import { Expiry } from './expiry.tsx'
import { FlagPanel } from './flag/flag-panel.tsx'
import { KeyAuthor } from './key-author.tsx'
import { KeyEditor } from './key-editor.tsx'
import { Failure, Notice } from './notice.tsx'
import { Reach } from './reach.tsx'
import { link } from './route.ts'
import { SimilarKey } from './similar-key.tsx'
import { sourceOf } from './source.tsx'
import { openSubmitted, Submit, useSubmit } from './submit.tsx'
import { timeText } from './text/format.ts'
import { ValueView } from './value-view.tsx'

interface Props extends Place {
  name: string
  title: ComponentChildren
  onWritten: (written: Written) => void
  /** More buttons and links, for a menu. The value is null if the key does not exist. */
  actions?: (value: StoredKey | null) => ComponentChildren
  /** Content below the value, while the editor is closed */
  children: (value: StoredKey | null, reload: () => void) => ComponentChildren
}

/** The own or inherited value of a key. Callers that write or propose can edit, override, reset and delete it. */
export function KeyValue ({ tenant, collection, name, title, onWritten, actions, children }: Props) {
  const place = { tenant, collection }
  const mayChange = canPropose(useCaller(), tenant)
  const { value: current, error, reload } = useLoaded((signal) => readKey(place, name, signal), [])
  /** The value that the user edits; null for a new key. Undefined if the editor is closed. */
  const [edited, setEdited] = useState<StoredKey | null>()
  /** True after another write has prevented saving */
  const [isRejected, setRejected] = useState(false)
  const [isRemoving, setRemoving] = useState(false)
  if (current === undefined) return <Failure error={error} />

  const isEditing = edited !== undefined
  const replaced = isEditing && !isRejected ? edited : current
  /** @param verb describes the write after it has succeeded */
  const write = async (verb: string, value: Pick<KeyWrite, 'data' | 'expiry'>, submission: Submission): Promise<DryRun | void> => {
    try {
      const result = await writeKey({ ...place, key: name, replaced, ...value }, submission)
      if (submission.dryRun) return result as DryRun
      close()
      if (isSubmitted(result)) return openSubmitted(result)
      onWritten({ text: `${verb} ${name} in ${tenant}`, tenant, previous: result.revision - 1, revision: result.revision })
    } catch (reason) {
      if (!isConflict(reason)) throw reason
      setRejected(true)
    }
    reload()
  }
  const close = (): void => {
    setEdited(undefined)
    setRejected(false)
    setRemoving(false)
  }
  const source = current === null ? null : sourceOf(tenant, current)
  const showsRemoval = isRemoving && (source === 'own' || source === 'overridden')
  const isIdle = !isEditing && !showsRemoval
  const facts = current !== null && <Facts {...place} value={current} />
  const removeButton = mayChange && (source === 'own' || source === 'overridden') && (
    <button class={source === 'own' ? 'danger' : ''} onClick={() => setRemoving(true)}>
      {source === 'own' ? 'Delete' : 'Reset to default'}
    </button>
  )
  return (
    <>
      <div class='heading'>
        {title}
        {mayChange && isIdle && (
          <button class='primary' onClick={() => { close(); setEdited(current) }}>
            {source === null ? 'Create' : source === 'inherited' ? 'Override' : 'Edit'}
          </button>
        )}
        {isIdle && (actions === undefined ? removeButton : <Dropdown label='Actions'>{actions(current)}{removeButton}</Dropdown>)}
      </div>
      <Failure error={error} />
      {current === null && <p class='muted'>This key does not exist.</p>}
      {isEditing && facts}
      {current === null && <SimilarKey {...place} name={name} />}
      {isRejected && isRemoving && <Notice kind='warning'>Another write changed this key, so your request deleted nothing.</Notice>}
      {isRejected && isEditing && current !== edited && (
        <Notice kind='warning'>
          <p><b>Another write changed this key while you edited it.</b> Your text is not saved.</p>
          <p>To overwrite the new value, check the differences below, and save again.</p>
        </Notice>
      )}
      {isEditing && (
        <KeyEditor
          {...place} name={name} replaced={replaced} onCancel={close}
          onSave={(value, submission) => write('Saved', value, submission)}
        />
      )}
      {showsRemoval && (
        <Removal
          {...place} value={current!} onCancel={close}
          onConfirm={(submission) => write(source === 'own' ? 'Deleted' : 'Reset', {}, submission)}
        />
      )}
      {isIdle && <FlagPanel {...place} name={name} value={current} reload={reload} onWritten={onWritten} />}
      {!isEditing && current !== null && <ValueView json={current.data} />}
      {!isEditing && facts}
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
      <KeyAuthor tenant={tenant} collection={collection} value={value} />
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

interface RemovalProps extends Place {
  value: StoredKey
  onConfirm: Send
  onCancel: () => void
}

/** Deletes the own value of a tenant. For an override, it first shows the value that returns. */
function Removal ({ tenant, collection, value, onConfirm, onCancel }: RemovalProps) {
  const caller = useCaller()
  const ancestor = value.overrides
  const isOverride = ancestor !== undefined
  const inherited = useLoaded(async (signal) => (
    isOverride && canRead(caller, ancestor) ? readKey({ tenant: ancestor, collection }, value.key, signal) : null
  ), [ancestor])
  const { onSubmit, isBusy, error, planner } = useSubmit(onConfirm)
  return (
    <form class='panel plan' aria-label={isOverride ? 'Reset to default' : 'Delete'} onSubmit={onSubmit}>
      <p>This deletes {value.key} in {tenant}{isOverride && `, which then inherits the value of ${ancestor}`}.</p>
      {inherited.value != null && <DiffView before={value.data} after={inherited.value.data} />}
      <Reach tenant={tenant} collection={collection} keys={[value.key]} />
      <Failure error={error ?? inherited.error} />
      <Submit
        label={isOverride ? 'Reset' : 'Delete'} mayWrite={canWrite(caller, tenant)} planner={planner}
        targets={[{ tenant, collection, keys: [value.key] }]} isDisabled={isBusy} hasFocus onCancel={onCancel}
      />
    </form>
  )
}

import { useState } from 'preact/hooks'
import type { SchemaList } from '../../presentation/responses.ts'
import { ApiError, call, url } from '../api/call.ts'
import { canWrite, useCaller } from '../api/caller.ts'
import { callExact } from '../api/exact.ts'
import { toMarkers } from './text/invisible.ts'
import { callInCollection, type Place } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { link } from './route.ts'
import { Details } from './details.tsx'
import { Failure } from './notice.tsx'
import { ValueEditor } from './value-editor.tsx'
import { ValueView } from './value-view.tsx'

type Schema = SchemaList<string>['schemas'][number]

/** The schemas that the values of a collection must match. Callers with the write role can change the tenant's own. */
export function Schemas ({ tenant, collection, onClose }: Place & { onClose: () => void }) {
  const mayWrite = canWrite(useCaller(), tenant)
  const address = url`tenants/${tenant}/collections/${collection}/schemas`
  const { value, error, reload } = useLoaded((signal) => callExact<SchemaList<string>>(address, { signal }), [])
  const schemas = value?.schemas
  /** Null for a new schema. Undefined if the editor is closed. */
  const [edited, setEdited] = useState<Schema | null>()
  const [writeError, setWriteError] = useState<Error>()
  const remove = ({ pattern }: Schema): void => {
    if (!confirm(`Delete the schema for ${toMarkers(pattern)}?`)) return
    call(address + url`/${pattern}`, { method: 'DELETE' }).then(() => { setWriteError(undefined); reload() }, setWriteError)
  }
  if (edited !== undefined) {
    return (
      <SchemaEditor
        tenant={tenant} collection={collection} edited={edited} schemas={schemas ?? []}
        onClose={() => { setEdited(undefined); reload() }}
      />
    )
  }
  return (
    <section class='panel plan' aria-label='Schemas'>
      <Failure error={writeError ?? error} />
      {schemas?.length === 0 && <p>This collection has no schemas, so it accepts all values.</p>}
      {schemas?.map((entry) => (
        <Details
          key={`${entry.from}\n${entry.pattern}`} isOpen={schemas.length === 1}
          summary={<><code>{entry.pattern}</code> {entry.from !== tenant && <span class='source inherited'>from {entry.from}</span>}</>}
        >
          <ValueView json={entry.schema} />
          {entry.from === tenant && (
            <div class='actions'>
              {mayWrite && <button onClick={() => setEdited(entry)}>Edit</button>}
              {mayWrite && <button class='danger' onClick={() => remove(entry)}>Delete</button>}
              <a class='button' href={link(['changes', String(entry.revision)])}>Revision {entry.revision}</a>
            </div>
          )}
        </Details>
      ))}
      <div class='actions'>
        {mayWrite && <button class='primary' onClick={() => setEdited(null)}>New schema</button>}
        <button onClick={onClose}>Close</button>
      </div>
    </section>
  )
}

interface EditorProps extends Place {
  edited: Schema | null
  schemas: Schema[]
  onClose: () => void
}

function SchemaEditor ({ tenant, collection, edited, schemas, onClose }: EditorProps) {
  const [pattern, setPattern] = useState(edited?.pattern ?? '')
  const [message, setMessage] = useState('')
  const [isForced, setForced] = useState(false)
  const [error, setError] = useState<Error>()
  const save = (json: string): void => {
    if (pattern === '') return setError(new Error('The pattern is empty. Enter a key, or a pattern such as db.* or *.'))
    const body = `{"schema":${json}${message === '' ? '' : `,"message":${JSON.stringify(message)}`}}`
    callInCollection({ tenant, collection }, url`schemas/${pattern}?force=${isForced}`, { method: 'PUT', body }).then(onClose, setError)
  }
  const replaced = schemas.find((entry) => entry.from === tenant && entry.pattern === pattern)
  return (
    <section class='panel plan' aria-label='Schemas'>
      <label>
        Key or pattern, such as db.*
        <input value={pattern} readOnly={edited !== null} spellcheck={false} autocapitalize='off' onInput={({ currentTarget }) => setPattern(currentTarget.value)} />
      </label>
      <ValueEditor label='JSON Schema' json={replaced?.schema} onSave={save} onCancel={onClose}>
        <Failure error={error} />
        {(isForced || (error instanceof ApiError && error.code === 'SCHEMA_VIOLATED')) && (
          <label class='choice'>
            <input type='checkbox' checked={isForced} onChange={({ currentTarget }) => setForced(currentTarget.checked)} />
            Save the schema although existing values violate it
          </label>
        )}
        <input aria-label='Message' placeholder='Message (optional)' value={message} onInput={({ currentTarget }) => setMessage(currentTarget.value)} />
      </ValueEditor>
    </section>
  )
}

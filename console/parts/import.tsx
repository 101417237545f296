import { useLayoutEffect, useState } from 'preact/hooks'
import type { Selection } from '../../formats/config/parse/documents.ts'
import { extensions } from '../../formats/config/parse/format.ts'
import { roleOf, useCaller } from '../api/caller.ts'
import type { Place } from '../api/keys.ts'
import type { Written } from '../api/written.ts'
import type { ImportPlan, ImportRequest } from './import-plan.ts'
import { lazy } from './lazy.tsx'
import { Failure, Warnings } from './notice.tsx'

const ImportPreview = lazy(async () => (await import('./import-preview.tsx')).ImportPreview)

interface Props extends Place {
  onDone: (written: Written) => void
  onClose: () => void
}

interface Preview {
  request: ImportRequest
  plan: ImportPlan
  warnings: string[]
}

/** Imports a file into a collection in one atomic write, after a preview and a dry run. */
export function Import ({ tenant, collection, onDone, onClose }: Props) {
  const role = roleOf(useCaller(), tenant)
  const [file, setFile] = useState<{ name: string, bytes: Uint8Array }>()
  const [documents, setDocuments] = useState('')
  const [isFlat, setFlat] = useState(false)
  const [sealed, setSealed] = useState('')
  const [preview, setPreview] = useState<Preview>()
  const [error, setError] = useState<Error>()

  const patterns = sealed.split(',').map((pattern) => pattern.trim()).filter((pattern) => pattern !== '')
  const previewOf = async (name: string, bytes: Uint8Array): Promise<Preview> => {
    const [{ readValues }, { planImport }] = await Promise.all([import('./collection-file.ts'), import('./import-plan.ts')])
    const { values, warnings } = await readValues(name, bytes, { documents: selectionOf(documents), isFlat })
    const request = { place: { tenant, collection }, role, values, patterns }
    return { request, plan: await planImport(request), warnings }
  }
  useLayoutEffect(() => {
    setPreview(undefined)
    setError(undefined)
    if (file === undefined) return
    let isCurrent = true
    previewOf(file.name, file.bytes)
      .then((found) => { if (isCurrent) setPreview(found) }, (reason: Error) => { if (isCurrent) setError(reason) })
    return () => { isCurrent = false }
  }, [file, documents, isFlat, sealed])

  const choose = async (chosen: File | undefined): Promise<void> => {
    setFile(undefined)
    if (chosen !== undefined) setFile({ name: chosen.name, bytes: new Uint8Array(await chosen.arrayBuffer()) })
  }
  return (
    <>
      <div class='panel plan'>
        <label>
          File with one field for each key ({extensions})
          <input
            type='file' onChange={({ currentTarget }) => { choose(currentTarget.files?.[0]).catch(setError) }}
            // Otherwise, the browser ignores the choice of the same file after a correction.
            onClick={({ currentTarget }) => { currentTarget.value = '' }}
          />
        </label>
        <label>
          Documents to merge, if the file has several (--documents)
          <input placeholder='2 or 1,3 or all' onChange={({ currentTarget }) => setDocuments(currentTarget.value.replaceAll(' ', ''))} />
        </label>
        <label>
          Keys to seal in your browser (--seal)
          <input placeholder='*_PASSWORD, API_KEY' value={sealed} spellcheck={false} onInput={({ currentTarget }) => setSealed(currentTarget.value)} />
        </label>
        <label class='choice'>
          <input type='checkbox' onChange={({ currentTarget }) => setFlat(currentTarget.checked)} />
          Make a dotted key from each nested field (--flatten)
        </label>
        {file !== undefined && error === undefined && <p class='muted' role='status'>{preview === undefined ? 'Checking' : 'Preview of'} {file.name}</p>}
        <Failure error={error} />
        <Warnings warnings={preview?.warnings ?? []} />
        {preview === undefined && <div class='actions'><button onClick={onClose}>Cancel</button></div>}
      </div>
      {preview !== undefined && (
        <ImportPreview
          request={preview.request} firstPlan={preview.plan} onDone={onDone} onCancel={onClose}
          onSeal={(keys) => setSealed([...patterns, ...keys].join(', '))}
        />
      )}
    </>
  )
}

function selectionOf (text: string): Selection | undefined {
  if (text === '') return undefined
  if (text === 'all') return text
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) throw new Error('The documents are invalid. Write numbers from 1, such as 2 or 1,3, or write all.')
  return text.split(',').map(Number)
}

import { useLayoutEffect, useState } from 'preact/hooks'
import type { Selection } from '../../model/files/parse/documents.ts'
import { extensions } from '../../model/files/parse/format.ts'
import { countText } from '../../model/api/amounts.ts'
import { planImport, sendImport, type ImportedChange } from './import-plan.ts'
import type { Place } from '../api/keys.ts'
import type { Written } from '../api/written.ts'
import { ChangePlan, OutdatedPlanError } from './change-plan.tsx'
import { Failure, Warnings } from './notice.tsx'

interface Props extends Place {
  onDone: (written: Written) => void
  onClose: () => void
}

interface Preview {
  values: Map<string, string>
  warnings: string[]
  changes: ImportedChange[]
  /** The reason why the import would fail */
  refusal: Error | undefined
  skippedChecks: string[] | undefined
}

/** Imports a file into a collection in one atomic write, after a preview and a dry run. */
export function Import ({ tenant, collection, onDone, onClose }: Props) {
  const place = { tenant, collection }
  const [file, setFile] = useState<{ name: string, bytes: Uint8Array }>()
  const [documents, setDocuments] = useState('')
  const [isFlat, setFlat] = useState(false)
  const [preview, setPreview] = useState<Preview>()
  const [error, setError] = useState<Error>()

  useLayoutEffect(() => {
    setPreview(undefined)
    setError(undefined)
    if (file === undefined) return
    let isCurrent = true
    import('./collection-file.ts')
      .then(({ readValues }) => readValues(file.name, file.bytes, { documents: selectionOf(documents), isFlat }))
      .then((content) => previewOf(place, content))
      .then((found) => { if (isCurrent) setPreview(found) }, (reason: Error) => { if (isCurrent) setError(reason) })
    return () => { isCurrent = false }
  }, [file, documents, isFlat])

  const choose = async (chosen: File | undefined): Promise<void> => {
    setFile(undefined)
    if (chosen !== undefined) setFile({ name: chosen.name, bytes: new Uint8Array(await chosen.arrayBuffer()) })
  }
  const confirm = async (message: string): Promise<void> => {
    const { changes } = preview!
    try {
      const { previous } = await sendImport(changes, message === '' ? {} : { message })
      onDone({ text: `Imported ${countText(changes.length, 'key')}`, tenant: place.tenant, previous, revision: previous + changes.length })
    } catch (reason) {
      if (reason instanceof OutdatedPlanError) setPreview(await previewOf(place, preview!))
      throw reason
    }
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
        <ChangePlan
          label='Import' changes={preview.changes} refusal={preview.refusal} skippedChecks={preview.skippedChecks}
          onConfirm={confirm} onCancel={onClose}
        />
      )}
    </>
  )
}

async function previewOf (place: Place, { values, warnings }: Pick<Preview, 'values' | 'warnings'>): Promise<Preview> {
  const changes = await planImport(place, values)
  let refusal: Error | undefined
  let skippedChecks: string[] | undefined
  try {
    if (changes.length > 0) ({ skippedChecks } = await sendImport(changes, { dryRun: true }))
  } catch (error) {
    // Confirming an outdated plan writes nothing, and makes a new preview.
    if (!(error instanceof OutdatedPlanError)) refusal = error as Error
  }
  return { values, warnings, changes, refusal, skippedChecks }
}

function selectionOf (text: string): Selection | undefined {
  if (text === '') return undefined
  if (text === 'all') return text
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) throw new Error('The documents are invalid. Write numbers from 1, such as 2 or 1,3, or write all.')
  return text.split(',').map(Number)
}

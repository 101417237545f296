import { useState } from 'preact/hooks'
import type { Format } from '../../formats/config/parse/format.ts'
import { readAllKeys, type Place } from '../api/keys.ts'
import { Failure, Warnings } from './notice.tsx'

const formats: Record<Format, string> = { json: 'JSON', yaml: 'YAML', toml: 'TOML', properties: '.properties', env: '.env' }

/** Saves all values of a collection as one file, or explains why the format cannot hold them. */
export function Export ({ tenant, collection, onClose }: Place & { onClose: () => void }) {
  const [{ warnings = [], error }, setResult] = useState<{ warnings?: string[], error?: Error }>({})
  const download = async (format: Format, nest: boolean): Promise<void> => {
    const [keys, { renderValues }] = await Promise.all([readAllKeys({ tenant, collection }), import('./collection-file.ts')])
    const rendered = await renderValues(keys, format, nest)
    const href = URL.createObjectURL(rendered.content)
    Object.assign(document.createElement('a'), { href, download: `${collection}.${format}` }).click()
    URL.revokeObjectURL(href)
    if (rendered.warnings.length === 0) onClose()
    else setResult({ warnings: rendered.warnings })
  }
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const fields = new FormData(event.currentTarget as HTMLFormElement)
    setResult({})
    download(fields.get('format') as Format, fields.has('nest')).catch((reason: Error) => setResult({ error: reason }))
  }
  return (
    <form class='panel plan' aria-label='Export' onSubmit={onSubmit}>
      <label>
        Format
        <select name='format'>{Object.entries(formats).map(([format, name]) => <option key={format} value={format}>{name}</option>)}</select>
      </label>
      <label class='choice'><input type='checkbox' name='nest' />Make nested objects from dotted keys (--nest)</label>
      <Failure error={error} />
      <Warnings warnings={warnings} />
      <div class='actions'>
        <button class='primary'>Download</button>
        <button type='button' onClick={onClose}>Close</button>
      </div>
    </form>
  )
}

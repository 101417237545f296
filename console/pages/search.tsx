import { useEffect, useState } from 'preact/hooks'
import { shownValue } from '../../model/sealed/format.ts'
import { call } from '../api/call.ts'
import { placeOf } from '../api/change.ts'
import { parseExact } from '../api/exact.ts'
import { takeFocus } from '../parts/focus.ts'
import { numberText } from '../../lib/amounts.ts'
import { linesOf } from '../api/lines.ts'
import { Failure } from '../parts/notice.tsx'
import { VirtualList } from '../parts/virtual-list.tsx'
import { link } from '../parts/route.ts'
import { oneLineOf, textOf } from '../parts/text/text-value.ts'

interface Entry {
  tenant: string
  collection: string
  key: string
  data: string
}

const foundMax = 1000

/** Finds keys by a text in their names or values. Reads a snapshot of all data that the caller may read. */
export function SearchPage ({ query }: { query: URLSearchParams }) {
  const text = query.get('text') ?? ''
  const tenant = query.get('tenant') ?? ''
  const [{ found, searched, isDone }, setProgress] = useState({ found: [] as Entry[], searched: 0, isDone: false })
  const [error, setError] = useState<Error>()

  useEffect(() => {
    if (text === '') return
    const aborter = new AbortController()
    search(text, tenant, aborter.signal, setProgress).catch((reason: Error) => {
      if (!aborter.signal.aborted) setError(reason)
    })
    return () => aborter.abort()
  }, [])
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const fields = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Record<string, string>
    location.hash = link(['search'], fields)
  }
  return (
    <>
      <h1>Search keys and values</h1>
      <form class='filters' onSubmit={onSubmit}>
        <input type='search' name='text' aria-label='Text' placeholder='Text' defaultValue={text} required ref={takeFocus} spellcheck={false} />
        <input name='tenant' aria-label='Tenant' placeholder='Tenant (optional)' defaultValue={tenant} spellcheck={false} />
        <button>Search</button>
      </form>
      <Failure error={error} />
      {text !== '' && (
        <>
          <div class='panel'>
            <VirtualList label='Results' items={found} rowHeight={56} keyOf={(entry) => placeOf(entry)}>
              {(entry) => (
                <a class='change' href={link(['data', entry.tenant, entry.collection, entry.key])}>
                  <span class='line'><span class='change-place'>{placeOf(entry)}</span></span>
                  <span class='line muted'><span>{excerpt(oneLineOf(entry.data), text)}</span></span>
                </a>
              )}
            </VirtualList>
          </div>
          <p class='muted' role='status'>
            {numberText(found.length)} of {numberText(searched)} keys contain this text.
            {!isDone && error === undefined && ' The search continues.'}
            {found.length === foundMax && ' The search has stopped. Use a longer text to see all results.'}
          </p>
        </>
      )}
    </>
  )
}

async function search (
  text: string, tenant: string, signal: AbortSignal,
  onProgress: (progress: { found: Entry[], searched: number, isDone: boolean }) => void
): Promise<void> {
  const wanted = text.toLowerCase()
  const response = await call(`snapshot${tenant === '' ? '' : `?tenant=${encodeURIComponent(tenant)}`}`, { signal })
  let found: Entry[] = []
  let searched = 0
  for await (const lines of linesOf(response)) {
    const entries = lines.filter((line) => line.startsWith('{"entry":'))
      .map((line) => parseExact<{ entry: Entry }>(line).entry)
    searched += entries.length
    const matches = entries.filter(({ collection, key, data }) => (
      `${collection}/${key}\n${textOf(data) ?? shownValue(data)}`.toLowerCase().includes(wanted)))
    if (matches.length > 0) found = [...found, ...matches].slice(0, foundMax)
    onProgress({ found, searched, isDone: false })
    if (found.length === foundMax) break
  }
  onProgress({ found, searched, isDone: true })
}

/** Returns the part of a value that contains the text. */
function excerpt (data: string, text: string): string {
  const at = data.toLowerCase().indexOf(text.toLowerCase())
  return at > 30 ? `…${data.slice(at - 20, at + 200)}` : data.slice(0, 200)
}

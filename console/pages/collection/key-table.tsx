import { Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { readKey, readKeys, type Place, type StoredKey } from '../../api/keys.ts'
import { usePages } from '../../api/load.ts'
import type { Written } from '../../api/written.ts'
import type { FlagMember } from '../../parts/flag/flag.ts'
import { lazy } from '../../parts/lazy.tsx'
import { Failure } from '../../parts/notice.tsx'
import { mayLeavePage } from '../../parts/route.ts'
import { KeyRow } from './key-row.tsx'

const FlagEditor = lazy(async () => (await import('../../parts/flag/flag-editor.tsx')).FlagEditor)
const InPlaceEditor = lazy(async () => (await import('./in-place-editor.tsx')).InPlaceEditor)
const Spread = lazy(async () => (await import('../../parts/spread.tsx')).Spread)

/** Each row asks the node for its author. */
const pageSize = 50

interface Props extends Place {
  prefix: string
  /** An empty collection offers an import, unless this is null. */
  onImport: (() => void) | null
}

/** The own and inherited keys with a prefix. The editor of a key, and then its write, appear below its row. */
export function KeyTable ({ tenant, collection, prefix, onImport }: Props) {
  const place = { tenant, collection }
  const { items, isComplete, error, more } = usePages<StoredKey, string>(async (after, signal) => {
    const query = { inherit: 'true', prefix, limit: String(pageSize), ...after !== null && { after } }
    const { keys, next } = await readKeys(place, query, { signal })
    return { items: keys, next }
  }, [])
  /** Values that are newer than their page, by key. Loading all pages again would lose the place in the list. */
  const [newer, setNewer] = useState(new Map<string, StoredKey | null>())
  const [refreshError, setRefreshError] = useState<Error>()
  const [open, setOpen] = useState<{ key: string, member?: FlagMember | undefined, written?: Written }>()
  const refresh = (key: string): Promise<void> => readKey(place, key).then((value) => {
    setNewer((last) => new Map(last).set(key, value))
    setRefreshError(undefined)
  }, setRefreshError)

  const rowsOf = (listed: StoredKey) => {
    const { key } = listed
    const value = newer.has(key) ? newer.get(key)! : listed
    const edit = (member?: FlagMember): void => { if (mayLeavePage()) setOpen({ key, member }) }
    const finish = async (written?: Written): Promise<void> => {
      await refresh(key)
      setOpen((last) => last?.key === key ? written && { key, written } : last)
    }
    const onClose = (): void => setOpen(undefined)
    const editing = { ...place, name: key, replaced: value, onConflict: () => refresh(key), onWritten: finish, onClose }
    return (
      <Fragment key={key}>
        {value !== null && <KeyRow {...place} value={value} onEdit={edit} />}
        {open?.key === key && (
          <tr class='opened'>
            <td colSpan={3}>
              {open.written !== undefined && <Spread {...open.written} onUndone={() => finish()} />}
              {open.member !== undefined && <FlagEditor key={open.member} {...editing} member={open.member} />}
              {open.written === undefined && open.member === undefined && <InPlaceEditor {...editing} />}
            </td>
          </tr>
        )}
      </Fragment>
    )
  }
  return (
    <>
      <Failure error={error ?? refreshError} />
      {isComplete && items.length === 0 && (
        <p class='panel empty'>
          {prefix === '' ? 'This collection has no keys. ' : 'No key starts with this text.'}
          {prefix === '' && onImport !== null && <button class='quiet' onClick={onImport}>Import a file</button>}
        </p>
      )}
      {items.length > 0 && (
        <div class='panel'>
          <table class='keys' aria-label='Keys'>
            <thead><tr><th>Key</th><th>Value</th><th>Last change</th></tr></thead>
            <tbody>{items.map(rowsOf)}</tbody>
          </table>
        </div>
      )}
      {!isComplete && items.length > 0 && <div class='actions'><button onClick={more}>Show more keys</button></div>}
    </>
  )
}

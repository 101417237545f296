/** Reads one collection of several tenants, with inherited values, and arranges it in rows. */
import { ApiError } from '../../api/call.ts'
import { readKeys, type StoredKey } from '../../api/keys.ts'
import { isBelow, readCollections, withLargePage } from '../../api/tenants.ts'
import type { Collection } from '../../../presentation/responses.ts'

export interface Selection {
  tenants: string[]
  /** If it is empty, the first collection is compared. */
  collection: string
  prefix: string
}

export interface Column {
  tenant: string
  /** Undefined if the tenant neither has nor inherits the collection */
  collection: Collection | undefined
}

export interface Cell {
  value: StoredKey | undefined
  /** True if the value is not that of the column on the left. */
  differs: boolean
}

export interface Row {
  key: string
  cells: Cell[]
}

export interface Comparison {
  collection: string
  /** Names of the collections of all columns */
  collections: string[]
  columns: Column[]
  /** Tenants without a column */
  omitted: { tenant: string, isForbidden: boolean }[]
  rows: Row[]
  /** False if more keys follow after the last row. */
  isComplete: boolean
}

/** A column stops loading at one of these limits. */
const keysMax = 5000
const charactersMax = 10_000_000

export async function readComparison (selection: Selection, signal: AbortSignal): Promise<Comparison> {
  const lists = await Promise.all(selection.tenants.map(async (tenant) => {
    try {
      return { tenant, collections: await readCollections(tenant, signal) }
    } catch (error) {
      // The address can come from a person with other rights.
      if (!(error instanceof ApiError) || ![403, 404].includes(error.status)) throw error
      return { tenant, isForbidden: error.status === 403 }
    }
  }))
  const readable = lists.filter((list) => list.collections !== undefined)
  const names = readable.flatMap((list) => list.collections.map(({ name }) => name))
  const collections = [...new Set(names)].sort(byCodePoints)
  const collection = selection.collection || (collections[0] ?? '')
  const columns = readable.map((list) => (
    { tenant: list.tenant, collection: list.collections.find(({ name }) => name === collection) }))
  const contents = await Promise.all(columns.map((column) => readColumn(column, selection.prefix, signal)))
  // After the end of an incomplete column, its keys would seem to be missing.
  const [last] = contents.map(({ next }) => next).filter((next) => next !== null).sort(byCodePoints)
  const keys = [...new Set(contents.flatMap(({ values }) => [...values.keys()]))]
    .filter((key) => last === undefined || byCodePoints(key, last) <= 0)
    .sort(byCodePoints)
  return {
    collection,
    collections,
    columns,
    omitted: lists.filter((list) => list.isForbidden !== undefined),
    rows: keys.map((key) => ({ key, cells: cellsOf(columns, contents.map(({ values }) => values.get(key))) })),
    isComplete: last === undefined,
  }
}

async function readColumn (
  { tenant, collection }: Column, prefix: string, signal: AbortSignal
): Promise<{ values: Map<string, StoredKey>, next: string | null }> {
  const values = new Map<string, StoredKey>()
  let next: string | null = null
  if (collection === undefined) return { values, next }
  const place = { tenant, collection: collection.name }
  let characters = 0
  do {
    const query: Record<string, string> = { inherit: 'true', prefix, ...next !== null && { after: next } }
    const page = await withLargePage((limit) => readKeys(place, { ...query, limit }, { signal }))
    for (const value of page.keys) {
      values.set(value.key, value)
      characters += value.data.length
    }
    next = page.next
  } while (next !== null && values.size < keysMax && characters < charactersMax)
  return { values, next }
}

function cellsOf (columns: Column[], values: (StoredKey | undefined)[]): Cell[] {
  return values.map((value, at) => {
    const left = values[at - 1]
    // A parent needs no default for each key of its children.
    const isCompared = at > 0 && (left !== undefined || !isBelow(columns[at]!.tenant, columns[at - 1]!.tenant))
    return { value, differs: isCompared && left?.data !== value?.data }
  })
}

/** The order of the node. JavaScript compares UTF-16 code units, which sorts an emoji before U+FFFD. */
function byCodePoints (a: string, b: string): number {
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1)
}

import type { Store, View } from '../../../storage/rows/store.ts'

/** Returns the number of rows that a task reads from a store and from its views. */
export async function countRows (store: Store, task: () => Promise<unknown>): Promise<number> {
  let count = 0
  const counting = (reader: Omit<View, 'release'>): Omit<View, 'release'> => {
    const [get, scanChunks] = [reader.get.bind(reader), reader.scanChunks.bind(reader)]
    return {
      get (family, key) {
        count++
        return get(family, key)
      },
      async * scanChunks (...range) {
        for await (const rows of scanChunks(...range)) {
          count += rows.length
          yield rows
        }
      },
      async * scan (...range) {
        for await (const rows of this.scanChunks(...range)) yield * rows
      },
    }
  }
  const { get, scan, scanChunks, view } = store
  Object.assign(store, counting(store), {
    view: () => view.call(store).then((opened) => Object.assign(opened, counting(opened))),
  })
  try {
    await task()
    return count
  } finally {
    Object.assign(store, { get, scan, scanChunks, view })
  }
}

import { Problem } from '../../../model/problem.ts'
import type { Database } from '../../../storage/database/database.ts'
import { allChanges, readChanges } from '../../../storage/read/history.ts'
import { assertReadableAt, readPastCatalog } from '../../../storage/read/past-catalog.ts'
import { keyHistory, pastValues } from '../../../storage/read/past-values.ts'
import { planRevert } from '../../../storage/plan/revert.ts'
import type { Change } from '../../../storage/rows/change.ts'

export function historyOf ({ store, firstRevision, revision }: Database): Promise<Change[]> {
  return readChanges(store, firstRevision, revision)
}

/**
 * Returns what a database answers about earlier revisions: tenants, collections, values, reverts, the history of keys,
 * and the usage. Each line starts with the ids of a tenant, such as `/1/4/`.
 *
 * @param revisions by default, the revision before each change in the history, and the current revision
 */
export async function answersOf (database: Database, revisions?: number[]): Promise<string[]> {
  revisions ??= [...(await historyOf(database)).map(({ revision }) => revision - 1), database.revision]
  const { store, usage } = database
  const answers = new Map<string, string>()
  async function ask (question: string, answer: () => unknown): Promise<void> {
    if (answers.has(question)) return
    try {
      answers.set(question, JSON.stringify(await answer()))
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      answers.set(question, `${error.code} ${JSON.stringify(error.params)}`)
    }
  }
  for (const revision of revisions.filter((revision) => revision >= database.firstRevision - 1)) {
    const past = await readPastCatalog(database, revision)
    for (const tenant of past.tenants()) {
      const place = `/${tenant.path.join('/')}/`
      const filter = { ...allChanges, tenant: tenant.id, descendants: true }
      const assertReadable = (): void => assertReadableAt(database, revision, filter)
      await ask(`${place} name at ${revision}`, () => tenant.name)
      await ask(`${place} usage`, () => usage.total(tenant.id))
      await ask(`${place} revert to ${revision}`, () => {
        assertReadable()
        return planRevert(database, { tenant: String(tenant.id), descendants: true }, revision)
      })
      for (const { id, name } of past.collections(tenant)) {
        const ids = { tenant: tenant.id, collection: id }
        await ask(`${place} collection ${id} usage`, () => usage.collection(tenant.id, id))
        await ask(`${place} collection ${id} ${name} at ${revision}`, () => {
          assertReadable()
          return listOf(pastValues(store, ids, revision), (value) => ({ ...value, data: value.data.toString() }))
        })
        for (const key of ['k', 'l', 'ключ']) {
          await ask(`${place} collection ${id} history of ${key}`, () => (
            listOf(keyHistory(store, ids, key, database.revision + 1), ({ text }) => text.toString())))
        }
      }
    }
  }
  return [...answers].map(([question, answer]) => `${question}: ${answer}`)
}

async function listOf<Item> (items: AsyncIterable<Item>, convert: (item: Item) => unknown): Promise<unknown[]> {
  const list: unknown[] = []
  for await (const item of items) list.push(convert(item))
  return list
}

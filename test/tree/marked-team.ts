import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { hashOf, keyOf, type ItemName } from '../../formats/mark/item.ts'
import { emptyState, encodeState, type MarkEntry, type Waiting } from '../../formats/mark/state.ts'
import { splitContent } from '../../model/mark.ts'
import { startTeam } from '../proposals/team.ts'

export const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
export const hashed = (value: unknown): string => hashOf(Buffer.from(JSON.stringify(value)))
export const env = (tenant: string, key: string) => ({ tenant, collection: 'env', key })
export const commit = '9fceb02d0ae5'
export const agreement = { items: [], rollingCount: 0, gaps: [] }

/** Like `startTeam`, with functions that store marks of the kind `git` and read what is left out. */
export async function startMarkedTeam (t: Test) {
  const team = await startTeam(t)
  const { node, admin } = team

  async function leftOut (tenant: string, query = '', caller = admin): Promise<any> {
    const { status, body, text } = await node.get(`${pathOf(tenant)}/left-out${query}`, caller)
    assert.equal(status, 200, text)
    return body
  }

  async function store (tenant: string, content: string): Promise<void> {
    const ifVersion = (await node.get(`${pathOf(tenant)}/marks/git`, admin)).body.version
    const { parts } = splitContent({ tenant, kind: 'git', ifVersion, content })
    assert.equal((await node.put(`${pathOf(tenant)}/marks/git`, { ifVersion, parts }, admin)).status, 200)
  }

  function mark (tenant: string, entries: Array<[ItemName, MarkEntry]>, waiting: Array<[ItemName, Waiting]> = []) {
    const mapOf = <Value>(list: Array<[ItemName, Value]>) => new Map(list.map(([item, value]) => [keyOf(item), value]))
    return store(tenant, encodeState({ ...emptyState(), entries: mapOf(entries), waiting: mapOf(waiting) }))
  }

  return { ...team, leftOut, store, mark }
}

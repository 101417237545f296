import { countText } from '../../../../lib/amounts.ts'
import { RawJson } from '../../../../model/json/raw-json.ts'
import { isWithin } from '../../../../model/names.ts'
import type { ProposalEffects } from '../../../../presentation/responses.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { withNote } from '../../../terminal/expiry.ts'
import { changeLine } from '../../../writes/change-line.ts'
import { hasDescendants, type Watched } from './watched.ts'

/**
 * Describes the effective values that a proposal changes in a place. Returns undefined if the node cannot list them
 * all, for example because the proposal has ended, or because the node has release 0.3.0.
 */
export async function effectiveLines (watched: Watched, id: number): Promise<string[] | undefined> {
  const body = await watched.read(`/proposals/${id}/effects`).catch(nullIfRefused)
  const { differences = [], differencesTruncated } = JSON.parse(body?.toString() ?? '{}') as Partial<ProposalEffects>
  const isWatched = (name: string): boolean => (
    hasDescendants(watched) ? isWithin(name, watched.tenant) : name === watched.tenant)
  const lines: string[] = []
  for (const { collection, tenants, tenantsCount, keys } of differences) {
    const tenant = tenants.find(isWatched)
    if (collection !== (watched.collection ?? collection)) continue
    if (tenant === undefined && tenants.length < tenantsCount) return undefined
    if (tenant === undefined) continue
    const note = tenantsCount > 1 ? `and in ${countText(tenantsCount - 1, 'other tenant')}` : undefined
    for (const { key, type, beforeJson, afterJson } of keys) {
      const [before, data] = [beforeJson, afterJson].map((json) => json && new RawJson(Buffer.from(json)))
      if ((before === undefined && type !== 'added') || (data === undefined && type !== 'removed')) return undefined
      const change = { tenant, collection, key, ...before && { before }, ...data && { data } }
      lines.push(withNote(changeLine({ type: data ? 'put' : 'delete', ...change }), note))
    }
  }
  return lines.length === 0 || differencesTruncated ? undefined : lines
}

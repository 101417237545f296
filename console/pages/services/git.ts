/** Compares the environments of services with the commit that `apply --git` has applied last. */
import { countText } from '../../../lib/amounts.ts'
import { groupBy } from '../../../lib/group-by.ts'
import type { LeftOut, LeftOutItem } from '../../../presentation/responses.ts'
import { get, url } from '../../api/call.ts'
import { rootsMax } from '../../api/reached.ts'
import { groupByTop, lineOf } from '../../api/services.ts'
import { listText } from '../../parts/text/format.ts'

export interface GitState {
  text: string
  differs?: true
}

export interface GitComparison {
  /** By the tenant of an environment. Empty if nothing suggests that Git is in use. */
  states: Map<string, GitState>
  /** The differences in other tenants, such as defaults. */
  others: { tenant: string, text: string }[]
  gaps: string[]
}

type Summary = NonNullable<LeftOut['tenants']>[number]

type Finding = LeftOutItem | Summary

/**
 * @param environments their tenants
 * @param roots the highest tenants that the caller can read
 */
export async function compareWithGit (
  environments: string[], roots: string[], signal: AbortSignal
): Promise<GitComparison> {
  const compared = roots.slice(0, rootsMax)
  const { items, summaries, gaps } = await readLeftOut(compared, signal)
  const inGit = new Set(summaries.filter((each) => each.inGit).map(({ tenant }) => tenant))
  if (inGit.size + items.length + gaps.length === 0) return { states: new Map(), others: [], gaps }

  const findings = groupByTop<Finding>([...items, ...summaries], environments)
  const others = [...groupBy(findings.get(undefined) ?? [], ({ tenant }) => tenant)]
    .map(([tenant, own]) => ({ tenant, text: differenceText(own) }))
    .filter(({ text }) => text !== '')
  const rolling = summaries.filter(({ rollingCount }) => rollingCount > 0)

  function stateOf (tenant: string): GitState {
    const own = findings.get(tenant) ?? []
    const text = differenceText(own)
    if (text !== '') return { text, differs: true }
    const line = lineOf(tenant)
    if (!line.some((each) => compared.includes(each))) return { text: 'Not compared' }
    if (gaps.length > 0) return { text: 'Unknown' }
    if (!inGit.has(tenant)) return { text: 'Not in Git' }
    if (others.some((other) => line.includes(other.tenant))) return { text: 'Defaults differ' }
    if (rolling.some((each) => own.includes(each) || line.includes(each.tenant))) {
      return { text: 'Depends on a rollout' }
    }
    const names = own.filter(isSummary).flatMap((each) => (
      each.otherCollections.map((name) => `${each.tenant}/${name}`.slice(tenant.length + 1))))
    if (names.length === 0) return { text: 'Equals Git' }
    const noun = names.length === 1 ? 'collection' : 'collections'
    return { text: `Equals Git, except the ${noun} ${listText(names)}` }
  }

  return { states: new Map(environments.map((tenant) => [tenant, stateOf(tenant)])), others, gaps }
}

/** A node compares one tenant at a time for each caller. */
async function readLeftOut (
  roots: string[], signal: AbortSignal
): Promise<{ items: LeftOutItem[], summaries: Summary[], gaps: string[] }> {
  const lists: LeftOut[] = []
  for (const root of roots) {
    lists.push(await get(url`tenants/${root}/left-out?inherit=true&summary=true`, signal))
  }
  // A default reaches several roots.
  const items = lists.flatMap((list) => list.items)
  const summaries = groupBy(lists.flatMap(({ tenants = [] }) => tenants), ({ tenant }) => tenant)
  return {
    items: [...new Map(items.map((item) => [JSON.stringify(item), item])).values()],
    summaries: [...summaries.values()].map(largestOf),
    gaps: [...new Set(lists.flatMap(({ gaps }) => gaps))],
  }
}

/** Each root counts only the defaults that it does not override. */
function largestOf (summaries: Summary[]): Summary {
  return summaries.reduce((a, b) => ({
    ...a,
    addedCount: Math.max(a.addedCount, b.addedCount),
    temporaryCount: Math.max(a.temporaryCount, b.temporaryCount),
    rollingCount: Math.max(a.rollingCount, b.rollingCount),
  }))
}

function isSummary (finding: Finding): finding is Summary {
  return 'inGit' in finding
}

/** Returns an empty text if nothing differs. */
function differenceText (findings: Finding[]): string {
  const items = findings.filter((each) => 'reason' in each)
  const replacedCount = items.filter(({ reason }) => reason === 'replaced').length
  const total = (field: 'addedCount' | 'temporaryCount'): number => (
    findings.filter(isSummary).reduce((sum, each) => sum + each[field], 0))
  const parts: [count: number, noun: string, rest: string][] = [
    [items.length - replacedCount, 'change', ' left out'],
    [replacedCount, 'change', ' outside Git'],
    [total('addedCount'), 'key', ' not in Git'],
    [total('temporaryCount'), 'temporary value', ''],
  ]
  return parts.filter(([count]) => count > 0)
    .map(([count, noun, rest]) => countText(count, noun) + rest).join(', ')
}

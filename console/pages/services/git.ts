/** Compares the environments of services with the commit that `apply --git` has applied last. */
import { countText } from '../../../lib/amounts.ts'
import { isWithin } from '../../../model/names.ts'
import type { LeftOut, LeftOutItem, Usage } from '../../../presentation/responses.ts'
import { get, url } from '../../api/call.ts'
import { readManaged, type Managed } from '../../api/marks.ts'
import { readProposals } from '../../api/proposals.ts'
import { rootsMax } from '../../api/reached.ts'
import { groupByTop, lineOf, parentOf } from '../../api/services.ts'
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

/** A collection with keys that no mark names. The node does not list them as left out. */
interface Extra {
  tenant: string
  collection: string
  count: number
  /** False if Git lacks the whole collection, which can have another owner. */
  isManaged: boolean
}

type Finding = LeftOutItem | Extra

/**
 * @param environments their tenants
 * @param readable all tenants that the caller can read
 */
export async function compareWithGit (
  environments: string[], readable: Set<string>, signal: AbortSignal
): Promise<GitComparison> {
  const roots = [...readable].filter((tenant) => !readable.has(parentOf(tenant)))
  const { items, rollingCount, gaps } = await readLeftOut(roots.slice(0, rootsMax), signal)
  const managed = await readManaged(gaps.length === 0 ? environments : [], readable, signal)
  const hasMark = managed.keyCounts.size > 0
  const seesAllTops = roots.every((root) => !root.includes('/'))
  if (seesAllTops && !hasMark && items.length + rollingCount + gaps.length === 0) {
    return { states: new Map(), others: [], gaps }
  }

  const usage = hasMark ? await get<Usage>('usage', signal) : undefined
  const rollouts = rollingCount > 0 ? (await readProposals('rollouts', {}, signal)).items : []
  const rolling = rollouts.flatMap(({ tenants }) => tenants)
  // The caller cannot see a rollout that also changes a hidden tenant.
  const seesRollouts = rollingCount <= rollouts.reduce((sum, each) => sum + each.changeCount, 0)
  const isComplete = gaps.length === 0 && seesRollouts && usage?.next === null
  // A key whose deletion is left out or rolls out is in no mark either.
  const explained = new Set([...rolling, ...items.map(({ tenant }) => tenant)])
  const extras = (isComplete ? extrasOf(usage, managed) : [])
    .filter(({ tenant }) => !explained.has(tenant))
  const findings = groupByTop<Finding>([...items, ...extras], environments)
  const others = (findings.get(undefined) ?? []).filter(isDifference)
  const otherTenants = [...new Set(others.map(({ tenant }) => tenant))]

  function stateOf (tenant: string): GitState {
    const own = findings.get(tenant) ?? []
    if (own.some(isDifference)) return { text: differenceText(own), differs: true }
    const line = lineOf(tenant)
    if (!roots.slice(0, rootsMax).includes(line.find((each) => readable.has(each))!)) {
      return { text: 'Not compared' }
    }
    if (gaps.length > 0) return { text: 'Unknown' }
    if (line.every((each) => managed.asked.has(each)) && !managed.keyCounts.has(tenant)) {
      return { text: 'Not in Git' }
    }
    if (otherTenants.some((other) => line.includes(other))) return { text: 'Defaults differ' }
    if (!isComplete || !managed.keyCounts.has(tenant)) return { text: 'No known difference' }
    if (rolling.some((each) => isWithin(each, tenant) || line.includes(each))) {
      return { text: 'Depends on a rollout' }
    }
    const names = own.map((each) => `${each.tenant}/${each.collection}`.slice(tenant.length + 1))
    return { text: names.length === 0 ? 'Equals Git' : `Equals Git, except ${listText(names)}` }
  }

  return {
    states: new Map(environments.map((tenant) => [tenant, stateOf(tenant)])),
    others: otherTenants.map((tenant) => (
      { tenant, text: differenceText(others.filter((each) => each.tenant === tenant)) })),
    gaps,
  }
}

/** A node compares one tenant at a time for each caller. */
async function readLeftOut (roots: string[], signal: AbortSignal): Promise<LeftOut> {
  const lists: LeftOut[] = []
  for (const root of roots) {
    lists.push(await get(url`tenants/${root}/left-out?inherit=true`, signal))
  }
  // A default reaches several roots.
  const all = lists.flatMap((list) => list.items)
  const items = new Map(all.map((item) => [JSON.stringify(item), item]))
  return {
    items: [...items.values()],
    rollingCount: lists.reduce((sum, { rollingCount }) => sum + rollingCount, 0),
    gaps: [...new Set(lists.flatMap(({ gaps }) => gaps))],
  }
}

function extrasOf ({ tenants }: Usage, { keyCounts }: Managed): Extra[] {
  const extras: Extra[] = []
  for (const { name: tenant, collections } of tenants) {
    for (const { name: collection, keys } of collections) {
      const inGit = keyCounts.get(tenant)?.get(collection)
      const count = keys - (inGit ?? 0)
      if (count > 0) extras.push({ tenant, collection, count, isManaged: inGit !== undefined })
    }
  }
  return extras
}

function isDifference (finding: Finding): boolean {
  return 'reason' in finding || finding.isManaged
}

function differenceText (findings: Finding[]): string {
  const items = findings.filter((each) => 'reason' in each)
  if (items.length === 0) {
    const extras = findings.filter((each) => 'count' in each).filter(isDifference)
    return `${countText(extras.reduce((sum, { count }) => sum + count, 0), 'key')} not in Git`
  }
  const isReplaced = items.every(({ reason }) => reason === 'replaced')
  return `${countText(items.length, 'change')} ${isReplaced ? 'outside Git' : 'left out'}`
}

import { groupBy } from '../lib/group-by.ts'
import type { Risk } from '../model/risk.ts'
import type { Node } from './cluster-faults.ts'

/** Lists the risks of all nodes. A risk that several nodes share appears once, with their names. */
export function listRisks (nodes: readonly Node[]): Risk[] {
  const all = nodes.flatMap(({ id, name, risks = [] }) => risks.map((risk) => ({ risk, name: name || id })))
  return [...groupBy(all, ({ risk }) => risk.problem + risk.solution).values()].map((group) => {
    const { risk } = group[0]!
    const names = group.map(({ name }) => name).sort().join(', ')
    return { ...risk, problem: `${group.length === 1 ? 'Node' : 'Nodes'} ${names}: ${risk.problem}` }
  })
}

/** Returns the sentence for a cluster without problems, and names the checks that were not possible. */
export function describeNoProblems (nodes: readonly Node[], hasInstances: boolean): string {
  const instances = hasInstances ? '' : ' The instances were not checked.'
  const files = nodes.every(({ risks }) => risks !== undefined) ? '' : ' Files and expiry dates were not checked on all nodes.'
  return `No problems found.${instances}${files}`
}

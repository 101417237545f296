import { escapeLine } from '../../lib/escape-controls.ts'
import { explainViolations } from '../failures/violations.ts'
import type { ProblemBody } from '../failures/rejection.ts'
import type { Comparison } from './comparison.ts'
import { nameOf, type Source } from '../api/item.ts'
import type { Change } from '../api/change.ts'

export function creationsOf (comparison: Comparison): Change[] {
  return [
    ...comparison.missingTenants().map((missing): Change => ({ type: 'tenant-create', ...missing })),
    ...[...comparison.missingCollections()].map((place): Change => ({ type: 'collection-create', ...place })),
  ]
}

/** Reads the source again, because the comparison does not keep the values. */
export async function * putsOf (comparison: Comparison, source: Source): AsyncGenerator<Change> {
  const take = comparison.startPass()
  for await (const item of source()) {
    const ifRevision = take(item)
    if (ifRevision === null) continue
    const { tenant, collection, value } = item
    yield { type: 'put', tenant, collection: collection!, key: value!.key, ifRevision, ttlSeconds: value!.ttlSeconds, data: value!.data }
  }
}

export function deletesOf ({ removals }: Comparison): Change[] {
  return removals.map(({ revision, ...place }) => ({ type: 'delete', ...place, ifRevision: revision }))
}

/** Returns the full name of the tenant, collection or key that a change affects. */
export function targetOf ({ tenant, collection, key }: Pick<Change, 'tenant' | 'collection' | 'key'>): string {
  return nameOf(tenant, collection, key)
}

/** Returns why a node has rejected a change, without the advice for HTTP clients. */
export function reasonOf (problem: ProblemBody): string {
  const { code, violations } = problem
  if (code === 'PRECONDITION_FAILED') return 'another client has changed this key. Run the command again to compare it again.'
  const detail = violations === undefined ? escapeLine(problem.detail ?? '') : explainViolations({ ...problem, violations })
  return detail.replace(' Nothing was written.', '')
}

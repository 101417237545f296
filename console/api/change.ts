import type { Change as ChangeResponse } from '../../presentation/responses.ts'

/** A change with its value as JSON text. */
export type Change = ChangeResponse<string>

/** Returns the last revision of the write that contains a change. */
export function endOf ({ writeEnd, revision }: Change): number {
  return writeEnd ?? revision
}

/** Groups sorted changes by their write, and keeps their order. */
export function writesOf (changes: readonly Change[]): Change[][] {
  const writes: Change[][] = []
  for (const change of changes) {
    const last = writes.at(-1)
    if (last !== undefined && endOf(last[0]!) === endOf(change)) last.push(change)
    else writes.push([change])
  }
  return writes
}

/** False for events, locks and the steps of rollouts, which would displace the configuration in a short list. */
export function isConfiguration ({ type, tenant, key, lease, rollout }: Change): boolean {
  if (tenant === undefined || lease !== undefined || (type === 'put' && key === undefined)) return false
  return rollout === undefined || type !== 'collection-create'
}

/** True for the event that the cluster appends at each step of a trial. It changes no data. */
export function isTrialEvent ({ tenant, message, data }: Change): boolean {
  const [, id] = /^Trial of rollout (\d+)$/.exec(message ?? '') ?? []
  return tenant === undefined && id !== undefined && data === `{"trial":${id}}`
}

/** Describes a change of the sharing or the schemas of a collection. Returns undefined for other changes. */
export function updateText ({ type, data }: { type: string, data?: string | undefined }): string | undefined {
  if (type !== 'collection-update' || data === undefined) return undefined
  const { shared, pattern, schema } = JSON.parse(data) as { shared?: boolean, pattern?: string, schema?: unknown }
  if (shared !== undefined) return shared ? 'Start sharing' : 'Stop sharing'
  return `${schema === null ? 'Delete' : 'Set'} the schema for ${pattern}`
}

/** Describes what a change affects, such as `acme › settings › checkout`. */
export function placeOf ({ tenant, collection, key }: Pick<Change, 'tenant' | 'collection' | 'key'>): string {
  return [tenant, collection, key].filter((name) => name !== undefined).join(' › ') || 'event without a tenant'
}

/** Like `placeOf`, and names the ancestor that has made an inherited change. */
export function placeWithSource (change: Change): string {
  return change.from === undefined ? placeOf(change) : `${placeOf(change)} (from ${change.from})`
}

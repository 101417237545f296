import type { StoredKey } from '../api/keys.ts'

type Origin = Pick<StoredKey, 'from' | 'overrides'>

export function sourceOf (tenant: string, { from = tenant, overrides }: Origin): 'inherited' | 'overridden' | 'own' {
  return from !== tenant ? 'inherited' : overrides === undefined ? 'own' : 'overridden'
}

/** Says that a tenant inherits a value, or overrides an inherited one. Shows nothing for other values. */
export function Source ({ tenant, value }: { tenant: string, value: Origin }) {
  const source = sourceOf(tenant, value)
  if (source === 'own') return null
  return <span class={`source ${source}`}>{source === 'inherited' ? `from ${value.from}` : `overrides ${value.overrides}`}</span>
}

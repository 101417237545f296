import { Option } from 'commander'
import type { CollectionPage, Key, KeyPage, Tenant } from '../../presentation/responses.ts'
import { isDecimal } from '../../model/names.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { nullIfRefused, type StreamCall } from './call.ts'
import { collectionPath, keyPath, tenantPath } from './paths.ts'
import type { Target } from './target.ts'
import { readJson } from './raw-json.ts'
import { lacksParameter } from './old-node.ts'

/** The fields that `inherit=true` adds to a value. */
export interface Origin {
  /** The tenant that has the value. */
  from?: string | undefined
  /** The tenant whose shared value is hidden by this one. */
  overrides?: string | undefined
}

export type EffectiveValue = Key<RawJson> & { data: RawJson }

export function ownOption (): Option {
  return new Option('--own', 'Ignore values that are inherited from shared collections')
}

/**
 * Returns a function for requests that include inherited values. A node of an earlier release rejects the parameter.
 * Its cluster cannot have shared collections, so the request is repeated without the parameter.
 *
 * @param own true to read only own values
 */
export function inheriting (send: StreamCall, own?: boolean): StreamCall {
  if (own === true) return send
  return (method, path, ...rest) => (
    send(method, `${path}${path.includes('?') ? '&' : '?'}inherit=true`, ...rest).catch((error: unknown) => {
      if (!lacksParameter(error, 'inherit')) throw error
      return send(method, path, ...rest)
    }))
}

/** Returns true for a name without a parent. Such a tenant inherits nothing, but its descendants can inherit a lot. */
export function isTopLevel (tenant: string): boolean {
  return !tenant.includes('/') && !isDecimal(tenant)
}

/**
 * Returns a function that removes `from` from the own values of a tenant, unless they override another value. Programs
 * get the same output for these values from every release. An inherited value loses `overrides`, which the node sets if
 * one ancestor overrides another.
 *
 * @param tenant name or id
 */
export async function originFilter (
  send: StreamCall, tenant: string
): Promise<<Value extends Origin>(value: Value) => Value> {
  const name = !isDecimal(tenant)
    ? tenant
    : await readJson<Tenant>(send, tenantPath(tenant)).then(({ name }) => name, () => '')
  return (value) => {
    if (isAncestor(value.from, name)) return { ...value, overrides: undefined }
    return value.overrides === undefined ? { ...value, from: undefined } : value
  }
}

/** Compares only the depths, because an earlier state can contain other names. A tenant never changes its depth. */
function isAncestor (from: string | undefined, tenant: string): boolean {
  return from !== undefined && from.split('/').length < tenant.split('/').length
}

/** Returns the tenant from which a result of `originFilter` is inherited, or undefined for an own value. */
export function inheritedFrom ({ from, overrides }: Origin): string | undefined {
  return overrides === undefined ? from : undefined
}

/** Reads the own or the inherited value of a key. The result has passed `originFilter`. */
export async function readEffective (send: StreamCall, target: Target, key: string): Promise<EffectiveValue> {
  const value = await readJson<EffectiveValue>(inheriting(send), keyPath(target, key))
  return (await originFilter(send, target.tenant))(value)
}

/** Like `readEffective`, but returns null if the node refuses the read, for example because the key does not exist. */
export function findEffective (send: StreamCall, target: Target, key: string): Promise<EffectiveValue | null> {
  return readEffective(send, target, key).catch(nullIfRefused)
}

/** Returns the tenant from which a key is inherited. The result only improves a message, so errors are ignored. */
export async function findSource (send: StreamCall, target: Target, key: string): Promise<string | undefined> {
  if (isTopLevel(target.tenant)) return undefined
  return await readEffective(send, target, key).then(inheritedFrom, () => undefined)
}

/** Looks for an inherited value in the first keys of the first collections. Only for hints, so it ignores errors. */
export async function seemsToInherit (send: StreamCall, tenant: string): Promise<boolean> {
  if (isTopLevel(tenant)) return false
  try {
    const { collections } = await readJson<CollectionPage>(inheriting(send), `${tenantPath(tenant)}/collections?limit=20`)
    for (const { name: collection } of collections) {
      const { keys } = await readJson<KeyPage>(inheriting(send), `${collectionPath({ tenant, collection })}/keys?values=false`)
      if (keys.some(({ from }) => isAncestor(from, tenant))) return true
    }
  } catch {}
  return false
}

import type { Finding } from '../../presentation/value-faults.ts'
import { nullIfRefused, openStreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import type { Value } from '../api/item.ts'
import { readSubtree } from '../api/subtree.ts'
import type { Target } from '../api/target.ts'
import { findDroppedFields, isObject } from './dropped-fields.ts'
import { isSameJson } from './tree.ts'

/** Finds the inherited fields that the new or changed values of one collection lack. */
export async function checkOverrides (url: string, target: Target, values: Value[]): Promise<Finding[]> {
  const objects = new Map(values.filter(({ data }) => isObject(data)).map(({ key, data }) => [key, data]))
  if (objects.size === 0 || !target.tenant.includes('/')) return []
  const send = await openStreamCall(url)
  try {
    for await (const { value } of readSubtree(send, target)) {
      const wanted = value && objects.get(value.key)
      if (wanted !== undefined && isSameJson(wanted, value!.data)) objects.delete(value!.key)
    }
  } catch (error) {
    nullIfRefused(error)
  }
  const changes = [...objects].map(([key, data]): Change => ({ type: 'put', ...target, key, data }))
  return await findDroppedFields(send, target.tenant, changes)
}

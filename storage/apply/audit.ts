import type { AuditRecord } from '../../model/access.ts'
import type { HealthCheck } from '../../model/rollout-record.ts'
import type { Settings, Webhook } from '../../model/types.ts'
import type { NodeRecord } from './nodes.ts'

/** The content of an audit record. */
export interface AuditEvent extends Pick<AuditRecord, 'action' | 'target' | 'details'> {
  /** True if the cluster made the change, and not the author of the command. */
  isAutomatic?: true
}

const listedMax = 20
const detailsCharactersMax = 4096

/** Returns the first items of a list, and the number of the others. */
export function listed (items: readonly string[]): string[] {
  return items.length <= listedMax ? [...items] : [...items.slice(0, listedMax), `and ${items.length - listedMax} more`]
}

/** Replaces the largest details until the record is small enough. */
export function boundedDetails (details: AuditEvent['details']): AuditEvent['details'] {
  const sizes = Object.entries(details).map(([name, value]) => ({ name, size: JSON.stringify(value ?? null).length }))
  const bounded = { ...details }
  for (const { name, size } of sizes.sort((a, b) => b.size - a.size)) {
    if (JSON.stringify(bounded).length <= detailsCharactersMax) break
    bounded[name] = `${JSON.stringify(details[name]).slice(0, 256)}... (${size} characters)`
  }
  return bounded
}

/** Returns one event for each setting and hook that differs. */
export function settingsEvents (before: Settings, after: Settings): AuditEvent[] {
  const events: AuditEvent[] = []
  for (const target of (Object.keys(after) as Array<keyof Settings>).sort()) {
    if (Array.isArray(after[target]) || before[target] === after[target]) continue
    events.push({ action: 'settings-update', target, details: { from: before[target], to: after[target] } })
  }
  const lists = {
    tenants: differences(before.tenants, after.tenants, ({ tenant }) => tenant),
    defaultStages: differences(before.defaultStages ?? [], after.defaultStages ?? [], ({ tenant }) => tenant),
    healthChecks: checkDetails(differences(before.healthChecks ?? [], after.healthChecks ?? [], ({ name }) => name)),
  }
  for (const [target, details] of Object.entries(lists)) {
    if (details.set.length + details.deleted.length > 0) events.push({ action: 'settings-update', target, details })
  }
  const hooks = differences(before.webhooks, after.webhooks, ({ name }) => name)
  for (const hook of hooks.set) events.push({ action: 'hook-set', target: hook.name, details: hookDetails(hook) })
  for (const target of hooks.deleted) events.push({ action: 'hook-delete', target, details: {} })
  return events
}

/** The values of the headers and the path of the URL can be secrets. */
function hookDetails ({ url, headers, tenant, inherit, tag, timeoutMs, onFailure }: Webhook): AuditEvent['details'] {
  return { origin: originOf(url), headers: Object.keys(headers), tenant, inherit, tag, timeoutMs, onFailure }
}

function checkDetails (
  { set, deleted }: { set: HealthCheck[], deleted: string[] }
): { set: object[], deleted: string[] } {
  const shown = set.map(({ name, type, url, headers }) => (
    { name, type, origin: originOf(url), headers: Object.keys(headers) }))
  return { set: shown, deleted }
}

/** Does not use `URL`, whose results can differ between versions of Node.js. */
export function originOf (url: string): string {
  return /^https?:\/\/[^/?#\\]*/i.exec(url)?.[0] ?? ''
}

export function memberEvent (before: NodeRecord | undefined, after: NodeRecord): AuditEvent {
  const { id: target, state, role, name, peerAddress, apiAddress } = after
  const action = before === undefined ? 'member-add' : state === 'leaving' || state === 'removed' ? 'member-remove' : 'member-update'
  return { action, target, details: { name, role, peerAddress, apiAddress } }
}

function differences<Item> (
  before: readonly Item[], after: readonly Item[], nameOf: (item: Item) => string
): { set: Item[], deleted: string[] } {
  const texts = new Map(before.map((item) => [nameOf(item), JSON.stringify(item)]))
  const names = new Set(after.map(nameOf))
  return {
    set: after.filter((item) => texts.get(nameOf(item)) !== JSON.stringify(item)),
    deleted: [...texts.keys()].filter((name) => !names.has(name)),
  }
}

import { firstToken, withTokenId, type AuditRecord } from '../../model/access.ts'
import { firstClusterVersion } from '../../model/cluster-version.ts'
import type { Settings } from '../../model/types.ts'
import { boundedDetails, listed, originOf } from '../apply/audit.ts'
import { readAccessRecords, readAuditIndex } from '../read/access.ts'
import { accessKey, auditKey, encodeAccessItem, tokenRows, type AccessItem } from '../rows/access.ts'
import { metaKeys } from '../rows/keys.ts'
import { decodePosition, readClusterVersion } from '../rows/meta.ts'
import type { Store } from '../rows/store.ts'

export interface TakeOverOptions {
  withoutHooks?: boolean
  /** Replaces all tokens with a new first token, whose secret has this hash. Authentication stays on. */
  newTokenHash?: string
}

/** The access records and hooks of the previous cluster. */
export interface TakenOver {
  /** True if authentication is on without files. */
  isSecured: boolean
  isPermissive: boolean
  /** Names of the tokens that have not expired. */
  tokens: string[]
  rules: string[]
  issuers: string[]
  /** Names of the validation hooks and the health checks, with the origins of their URLs. */
  hooks: string[]
  withoutTokens: boolean
  withoutHooks: boolean
}

/**
 * Keeps or removes the tokens and hooks in the data of a new cluster, and records this in the audit log. The data can
 * be older than a revocation, and the hooks can belong to a cluster that still runs.
 *
 * @param now milliseconds since 1970
 */
export async function takeOver (
  store: Store, { withoutHooks = false, newTokenHash }: TakeOverOptions, now: number
): Promise<TakenOver> {
  const { isEnabled, isPermissive = false, tokens, rules, issuers } = await readAccessRecords(store)
  const settings = JSON.parse((await store.get('meta', metaKeys.settings))?.toString() ?? '{}') as Partial<Settings>
  const taken = {
    isSecured: isEnabled,
    isPermissive,
    tokens: [...tokens.values()].filter(({ expiresAt }) => (expiresAt ?? Infinity) > now).map(({ name }) => name),
    rules: [...rules.keys()],
    issuers: [...issuers.keys()],
    hooks: [...settings.webhooks ?? [], ...settings.healthChecks ?? []].map(({ name, url }) => `${name} (${originOf(url)})`),
    withoutTokens: isEnabled && newTokenHash !== undefined,
    withoutHooks,
  }
  const clusterVersion = await readClusterVersion(store)
  const batch = store.batch()
  const put = (item: AccessItem): void => batch.put('catalog', accessKey(item), encodeAccessItem(item))
  if (withoutHooks && taken.hooks.length > 0) {
    const { healthChecks, ...others } = settings
    batch.put('meta', metaKeys.settings, Buffer.from(JSON.stringify({ ...others, webhooks: [] })))
  }
  // Ends all logins with a password.
  if (newTokenHash !== undefined) batch.delete('catalog', accessKey({ loginKey: '' }))
  if (taken.withoutTokens) {
    batch.deleteRange('catalog', tokenRows)
    put({ token: withTokenId(firstToken(newTokenHash!, null, now), clusterVersion) })
  }
  if (clusterVersion > firstClusterVersion) {
    const index = await readAuditIndex(store)
    const id = index.lastId + 1
    const { revision } = decodePosition(await store.get('meta', metaKeys.applied))
    const target = (await store.get('meta', metaKeys.clusterId))!.toString()
    put({ audit: { id, timestamp: now, revision, identity: null, action: 'cluster-restore', target, details: detailsOf(taken) } })
    for (const displaced of index.displacedBy(1)) batch.delete('catalog', auditKey(displaced))
  }
  await batch.write()
  await store.flush()
  return taken
}

function detailsOf ({ tokens, hooks, withoutTokens, withoutHooks }: TakenOver): AuditRecord['details'] {
  return boundedDetails({
    [withoutTokens ? 'removedTokens' : 'tokens']: listed(tokens), [withoutHooks ? 'removedHooks' : 'hooks']: listed(hooks),
  })
}

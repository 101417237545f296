/* A mark remembers which folder `changewell apply` has brought to a tenant. See docs/internals/marks.md. */

/** A folder without Git has its own mark. Otherwise, it could decide which values the next merge replaces. */
export const markKinds = ['git', 'folder'] as const

export interface MarkName {
  /** A name, because a rollout may not have created the tenant yet. */
  tenant: string
  kind: typeof markKinds[number]
}

/** Replaces a mark together with a write. Needs cluster version 4. */
export interface MarkChange extends MarkName {
  /** The write is rejected with MARK_CHANGED if the mark has another version. A missing mark has version 0. */
  ifVersion: number
  /** Base64. The state machine does not interpret it. See `formats/mark`. */
  content: string
  /** Deletes the mark instead, whatever its version. Needs cluster version 5. */
  deletes?: true
}

/** A request has the content in parts, because the length of its strings is limited. */
export type MarkRequest = Omit<MarkChange, 'content'> & { parts: string[] }

export const markPartBytes = 64 * 1024

export function joinParts ({ parts, ...fields }: MarkRequest): MarkChange {
  return { ...fields, content: parts.join('') }
}

export function splitContent ({ content, ...fields }: MarkChange): MarkRequest {
  return { ...fields, parts: content.match(new RegExp(`.{1,${markPartBytes}}`, 'g')) ?? [] }
}

export interface MarkRecord extends MarkName {
  version: number
  /** The revision before the write that has set the mark. */
  revision: number
  /** The identity for whose share the mark counts. */
  owner: string
  contentBytes: number
  /** Since cluster version 5: the id of the tenant that the mark belongs to, or a member of `noTenantId`. */
  tenantId?: number
}

export const noTenantId = {
  /** The name was free when the mark was set. */
  notCreated: 0,
  /** The tenant had lost the name before cluster version 5. */
  unknown: -1,
}

/** The state machine uses these limits, so a change needs a new cluster version. */
export const markLimits = {
  contentBytes: 2 * 1024 * 1024,
  /** Each mark also counts this size, because its record stays in memory. */
  recordBytes: 8 * 1024,
  totalBytes: 64 * 1024 * 1024,
}

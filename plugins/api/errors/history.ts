import type { ErrorTable } from '../../http/problems/render.ts'
import { sentence } from '../../http/problems/words.ts'
import { referenceTo } from '../../http/references.ts'

/** Reads of the feed and of earlier states, and the writes and backups that build on them. */
export const historyErrors = {
  REVISION_NOT_FOUND: {
    status: 404,
    title: 'Revision not found',
    detail: ({ revision, lastRevision }) => `Revision ${revision} does not exist. The latest revision on this node is ` +
      `${lastRevision}. Check the number. If this node is behind, retry or use another node.`,
    example: { revision: 12, lastRevision: 9 },
  },
  REVISION_TRIMMED: {
    status: 410,
    title: 'Revision no longer available',
    detail: ({ revision, oldest, previous }) => `The values at revision ${revision} are no longer available, because old changes were ` +
      'removed from the history. ' + (previous === undefined
        ? `The oldest available revision is ${oldest}.`
        : `This revision may be part of an atomic write. Use ${previous} for the state before it, or ${oldest} for the state after it.`),
    example: { revision: 120, oldest: 4999 },
  },
  TIME_TRIMMED: {
    status: 410,
    title: 'Time no longer available',
    detail: ({ time, oldest }) => `The values at ${time} are no longer available, because old changes were removed from the history. ` +
      (oldest === null ? 'The history is now empty.' : `The oldest available time is ${oldest}.`),
    example: { time: '2026-11-01T00:00:00.000Z', oldest: '2026-11-20T08:00:00.000Z' },
  },
  REVERT_TOO_LARGE: {
    status: 422,
    title: 'Revert too large',
    detail: ({ limit }) => `This revert exceeds the limit of ${limit}. Revert single collections or child tenants instead.`,
    example: { limit: '20000 changes' },
  },
  UNDO_TOO_LARGE: {
    status: 422,
    title: 'Undo too large',
    detail: ({ limit }) => `This undo exceeds the limit of ${limit}. Nothing was written. Revert single collections or child tenants instead.`,
    example: { limit: '20000 changes' },
  },
  REVERT_REFUSED: {
    status: 409,
    title: 'Revert refused',
    detail: ({ reason }) => `This import cannot pass as a revert, because ${reason}. Nothing was written. Remove "isRevert", or undo the write.`,
    example: { reason: 'no undo returns to earlier values with exactly these changes' },
  },
  PROMOTION_TOO_LARGE: {
    status: 422,
    title: 'Promotion too large',
    detail: ({ limit }) => `This promotion exceeds the limit of ${limit}. Nothing was written. Promote single collections or chosen keys instead.`,
    example: { limit: '10000 changes' },
  },
  REVISION_AHEAD: {
    status: 409,
    title: 'Requested revision ahead of this node',
    detail: ({ since, revision }) => `The request asks for changes after revision ${since}, but this node is at revision ${revision}. ` +
      'If the node is behind, retry or read from another node. If the revision is from another database, start again with GET /snapshot.',
    example: { since: 120, revision: 97 },
  },
  HISTORY_GONE: {
    status: 410,
    title: 'History no longer available',
    detail: ({ firstRevision }) => `Changes before revision ${firstRevision} are no longer available. Read GET /snapshot, then ` +
      'continue the feed from the revision of the snapshot.',
    headers: (_params, requestUrl) => ({ link: `<${referenceTo('/snapshot', requestUrl)}>; rel="alternate"` }),
    example: { firstRevision: 5000 },
  },
  INHERITANCE_CHANGED: {
    status: 410,
    title: 'Inheritance changed',
    detail: ({ revision }) => `The collections that the tenant inherits changed at revision ${revision}. Read GET /snapshot with ` +
      'inherit=true, then continue the feed from the revision of the snapshot.',
    example: { revision: 1042 },
  },
  REVISION_LOST: {
    status: 410,
    title: 'Revision lost',
    detail: ({ revision, restored }) => `Revision ${revision} no longer exists, because the data was restored from ` +
      `${restored === 0 ? 'a partial copy' : `an earlier copy that ends at revision ${restored}`}. ` +
      'Read GET /snapshot, then continue the feed from the revision of the snapshot.',
    headers: (_params, requestUrl) => ({ link: `<${referenceTo('/snapshot', requestUrl)}>; rel="alternate"` }),
    example: { revision: 5120, restored: 5000 },
  },
  BACKUP_OUTDATED: {
    status: 410,
    title: 'Backup too old to continue',
    detail: ({ reason }) => `New changes cannot be added to this backup: ${sentence(reason)} Create a new backup in ` +
      'another file with `changewell backup`.',
    example: { reason: 'it ends at revision 4000, but the history now starts at revision 5000' },
  },
  BACKUP_OTHER_CLUSTER: {
    status: 409,
    title: 'Backup of another cluster',
    detail: ({ backup, cluster }) => `The backup belongs to cluster ${backup}, but this is cluster ${cluster}. Create a new ` +
      'backup in another file with `changewell backup`.',
    example: { backup: '6aa1e34af74864e9', cluster: '0e9f9845fcc42f17' },
  },
} satisfies Partial<ErrorTable>

import { Database } from '../database/database.ts'
import type { Store } from '../rows/store.ts'
import { dataOf, ringFlagOf } from '../rows/change.ts'
import { encodeGap, type HistoryGap } from '../rows/history-gap.ts'
import { expiryKey, gapKey, requestKey } from '../rows/keys.ts'
import { decodeRequest } from '../rows/outcomes.ts'
import { decodeTenantList, tenantListRange } from '../rows/tenant-lists.ts'
import { reviewOf } from '../../model/proposal-record.ts'
import type { Command, Operation, Outcome } from '../../model/types.ts'
import type { RestoredAccess } from './access-lines.ts'
import { decodeLines, type BackupChange, type BackupRequest } from './lines.ts'
import type { BackupHeader } from '../../formats/backup/header.ts'
import { BackupError } from '../../formats/backup/members.ts'
import { putRequest } from './row-writer.ts'

/** A command loads all changes that it removes, and changes can be large. */
const trimmedPerCommand = 128

/**
 * Applies the changes in the later parts of a backup to the restored data of the first part. All revisions, ids and
 * times stay the same.
 */
export class ChangeReplayer {
  readonly #store: Store
  readonly #database: Database
  /** The gaps of the current part. */
  #gaps: HistoryGap[] = []

  private constructor (store: Store, database: Database) {
    this.#store = store
    this.#database = database
  }

  static async open (store: Store): Promise<ChangeReplayer> {
    return new ChangeReplayer(store, await Database.open(store))
  }

  async write (content: Buffer, others: Pick<RestoredAccess, 'add'>): Promise<void> {
    const changes: BackupChange[] = []
    const requests: BackupRequest[] = []
    for (const line of decodeLines(content)) {
      if ('change' in line) changes.push(line.change)
      else if ('request' in line) requests.push(line.request)
      else if ('gap' in line) this.#gaps.push(line.gap)
      else others.add(line)
    }
    const outcomes = await this.#apply(changes.map(commandOf))
    for (const [at, { revision }] of changes.entries()) {
      const outcome = outcomes[at]!
      if (outcome.ok && outcome.revision === revision) continue
      throw rejected(revision, outcome.ok ? `it got revision ${outcome.revision}` : outcome.code)
    }
    await this.#putRequests(requests)
  }

  /** Trims the history, so that it has the same start and the same gaps as in the original database. */
  async finish ({ firstRevision, revision }: BackupHeader): Promise<void> {
    const database = this.#database
    if (database.revision !== revision) throw rejected(revision, 'it is missing')
    while (database.firstRevision < firstRevision) {
      await this.#apply([{ kind: 'trim', timestamp: database.timestamp, firstRevision }])
    }
    const gaps = this.#gaps.splice(0)
    for (const gap of gaps) await this.#trimTenant(gap)
    await database.waitForWrites()
    // The original gaps also describe the writes that they have cut.
    const batch = this.#store.batch()
    for (const gap of gaps) batch.put('catalog', gapKey(gap.tenants.at(-1)!), encodeGap(gap))
    await batch.write()
  }

  async #trimTenant ({ tenants, until }: HistoryGap): Promise<void> {
    const { store, firstRevision, timestamp } = this.#database
    const id = tenants.at(-1)!
    for await (const rows of store.scanChunks('history', tenantListRange(id, firstRevision, until + 1))) {
      const revisions = rows.flatMap(decodeTenantList)
        .filter(({ tenant, revision }) => tenant === id && revision <= until).map(({ revision }) => revision)
      for (let at = 0; at < revisions.length; at += trimmedPerCommand) {
        await this.#apply([{ kind: 'trim-tenants', timestamp, revisions: revisions.slice(at, at + trimmedPerCommand) }])
      }
    }
  }

  async #apply (commands: Command[]): Promise<Array<Outcome | null>> {
    const { index, term } = this.#database.applied
    return this.#database.apply(commands.map((command, at) => ({ index: index + 1 + at, term, command })))
  }

  /**
   * Stores idempotency keys. A client can use a key again after the key has expired. The key then gets a new expiry
   * time, and the row for the old expiry time is deleted.
   */
  async #putRequests (requests: BackupRequest[]): Promise<void> {
    const rows = await this.#store.getMany(requests.map(({ key }) => ({ family: 'requests', key: requestKey(key) })))
    const batch = this.#store.batch()
    for (const [at, request] of requests.entries()) {
      const row = rows[at]!
      if (row !== null) batch.delete('requests', expiryKey(decodeRequest(row).expiresAt, request.key))
      putRequest(batch, request)
    }
    await batch.write()
  }
}

/**
 * Returns the write that causes a change. A recursive deletion has one change for each tenant, with the child tenants
 * first.
 */
function commandOf ({ scope, text, head }: BackupChange): Command {
  const { timestamp, tenant, collection, message, promotedFrom, writeEnd, lease, expired, root, actor } = head
  const data = dataOf(text)
  const { type, tenants, key, tags, author, expiry } = scope
  const id = tenants.at(-1)
  const review = reviewOf(head)
  const hasReview = Object.keys(review).length > 0
  return {
    kind: 'write',
    timestamp: Date.parse(timestamp),
    ...(author === undefined ? {} : { author }),
    attribution: {
      ...(root !== undefined && { root }), ...(actor !== undefined && { actor }), ...(hasReview && { review }),
    },
    compare: [],
    then: [{
      type,
      ...(id === undefined ? {} : { tenant: type === 'tenant-create' ? tenant! : String(id) }),
      ...(type === 'tenant-create' ? ringFlagOf({ text }) : {}),
      ...(type === 'tenant-rename' ? { name: tenant! } : {}),
      ...(collection === undefined ? {} : { collection }),
      ...(key === null ? {} : { key }),
      ...(data === undefined ? {} : { data }),
      ...(message === undefined ? {} : { message }),
      ...(promotedFrom === undefined ? {} : { promotedFrom }),
      ...(writeEnd === undefined ? {} : { writeEnd }),
      ...(expiry === undefined ? {} : { restoredExpiry: expiry }),
      ...(lease === undefined ? {} : { lease }),
      ...(expired === undefined ? {} : { expired }),
      ...(type === 'collection-create' ? continuesOf(data) : {}),
      tags,
      recursive: true,
    }],
  }
}

function continuesOf (data: Buffer | undefined): Pick<Operation, 'continues'> {
  const { continues } = JSON.parse(data?.toString() ?? '{}') as Pick<Operation, 'continues'>
  return continues === undefined ? {} : { continues }
}

function rejected (revision: number, reason: string): BackupError {
  return new BackupError('BACKUP_DAMAGED', `Change ${revision} of the backup cannot be applied: ${reason}. Use another backup.`)
}

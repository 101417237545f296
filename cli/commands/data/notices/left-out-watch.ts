import { hash } from 'node:crypto'
import { countText } from '../../../../lib/amounts.ts'
import { leftOutLines } from '../../../../presentation/left-out.ts'
import type { LeftOut, LeftOutItem } from '../../../../presentation/responses.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'
import { changesMax, type Notice } from './notice.ts'
import { hasDescendants, type Watched } from './watched.ts'

/** The state that the last messages have reported. */
export interface KnownLeftOut {
  /** Results of `partOf`. */
  parts: string[]
  /** The time of the last message, in milliseconds since 1970. */
  toldAt: number
}

/** A job that only replaces the mark causes neither a change nor an event. */
const pollMs = 30_000
const reminderMs = 24 * 60 * 60_000

/** Reports the changes from Git that are not in effect, reminds of them, and reports their end. */
export class LeftOutWatch {
  known: KnownLeftOut | null
  readonly #watched: Watched
  #polledAt = -Infinity

  constructor (watched: Watched, known: KnownLeftOut | null = null) {
    this.#watched = watched
    this.known = known
  }

  /** Call this after a write or an event, which can have taken back a change. */
  pollSoon (): void {
    this.#polledAt = -Infinity
  }

  /** @param now milliseconds since 1970 */
  async * poll (now: number): AsyncGenerator<Notice> {
    // The clock can be set back.
    if (Math.abs(now - this.#polledAt) < pollMs) return
    this.#polledAt = now
    const found = await this.#read()
    const notice = found && this.#update(found, now)
    if (notice !== null) yield notice
  }

  #update ({ items: all, rollingCount, gaps }: LeftOut, now: number): Notice | null {
    const { known } = this
    const { tenant } = this.#watched
    // The chat already has the write that has replaced a value.
    const items = all.filter(({ reason }) => reason !== 'replaced')
    if (items.length === 0 && gaps.length === 0) {
      // The rollout of a correction can still fail.
      if (known === null || rollingCount > 0) return null
      this.known = null
      return agreedNotice(tenant, all.length, known, now)
    }
    const parts = [...new Set(items.map(partOf))]
    const isNew = parts.some((part) => known?.parts.includes(part) !== true)
    if (isNew || (known !== null && now - known.toldAt >= reminderMs)) {
      this.known = { parts, toldAt: now }
      return leftOutNotice(tenant, { items, gaps }, { known, isReminder: !isNew, now })
    }
    if (known !== null && gaps.length === 0) this.known = { ...known, parts }
    return null
  }

  /** Returns null for a node of 0.4.0, which lacks the route. */
  async #read (): Promise<LeftOut | null> {
    const { read, tenantId, inherits, collection } = this.#watched
    const query = `inherit=${inherits}&descendants=${hasDescendants(this.#watched)}`
    const body = await read(`${tenantPath(tenantId)}/left-out?${query}`).catch(nullIfRefused)
    if (body === null) return null
    const found = JSON.parse(body.toString()) as LeftOut
    if (collection === undefined) return found
    return { ...found, items: found.items.filter((item) => item.collection === collection) }
  }
}

/** The undo of another tenant's part of a known commit is news. */
function partOf ({ commit, reason, tenant }: LeftOutItem): string {
  return `${commit} ${reason} ${tenant}`
}

const withoutChanges = { page: 'changes', changes: [], changeCount: 0 }

interface Occasion {
  /** The state before this message. */
  known: KnownLeftOut | null
  isReminder: boolean
  now: number
}

function leftOutNotice (
  tenant: string, { items, gaps }: Omit<LeftOut, 'rollingCount'>, { known, isReminder, now }: Occasion
): Notice {
  const state = items.length === 0 ? 'may still be' : isReminder ? 'are still' : 'are'
  const gap = gaps.length === 0 ? '' : `. The list is incomplete. ${gaps.join(' ')}`
  const identity = JSON.stringify([tenant, known?.toldAt, items.map(partOf)])
  return {
    ...withoutChanges,
    type: 'left-out',
    id: `left-out-${hash('sha256', identity).slice(0, 16)}`,
    timestamp: new Date(now).toISOString(),
    lines: [`Changes from Git ${state} left out in ${tenant}${gap}`, ...leftOutLines(items)],
    fields: {
      tenants: [...new Set(items.map((item) => item.tenant))],
      reminder: isReminder,
      itemCount: items.length,
      items: items.slice(0, changesMax),
    },
  }
}

function agreedNotice (
  tenant: string, replacedCount: number, { toldAt }: KnownLeftOut, now: number
): Notice {
  const rest = replacedCount === 0 ? '' : `, apart from ${countText(replacedCount, 'change')} outside Git`
  return {
    ...withoutChanges,
    type: 'agreed',
    id: `agreed-${toldAt}-${tenant}`,
    timestamp: new Date(now).toISOString(),
    lines: [`Git and the cluster agree again in ${tenant}${rest}`],
    fields: { tenants: [tenant] },
  }
}

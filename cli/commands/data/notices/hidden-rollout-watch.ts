import { escapeLine } from '../../../../lib/escape-controls.ts'
import { commitOf } from '../../../../model/commit.ts'
import { isRolling } from '../../../../model/proposal-record.ts'
import { commitText, withCommitLink } from '../../../../presentation/commit-text.ts'
import { inTenant, type RolloutPart } from '../../../../presentation/reached-rollout.ts'
import type { Caller, Tenant } from '../../../../presentation/responses.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'
import { readTenantRollouts, type Get } from '../../../api/tenant-rollouts.ts'
import { keyLines } from '../../../writes/reached-rollout-text.ts'
import { partIn } from '../history-rollouts.ts'
import type { Notice } from './notice.ts'
import { pauseMs } from './rollout-watch.ts'
import { getterOf, type Watched } from './watched.ts'

export interface KnownRollouts {
  /** The aborts up to this time need no message. */
  since: string
  /** The rollouts whose start was reported, with the time of their last reported pause. */
  started: Array<{ id: number, pausedAt?: string }>
}

/**
 * Reports the start, the long pauses and the abort of the rollouts whose events the caller cannot read. The message of
 * the last write is the end of a good one.
 */
export class HiddenRolloutWatch {
  known: KnownRollouts
  readonly #watched: Watched
  readonly #get: Get

  constructor (watched: Watched, known: KnownRollouts = { since: new Date().toISOString(), started: [] }) {
    this.#watched = watched
    this.#get = getterOf(watched)
    this.known = known
  }

  /** @param now milliseconds since 1970 */
  async * poll (now: number, isFrozen: boolean): AsyncGenerator<Notice> {
    const rollouts = await this.#read().catch(nullIfRefused) ?? []
    if (rollouts.length === 0) return
    const own = await this.#get<Tenant>(tenantPath(this.#watched.tenantId)).catch(nullIfRefused)
    if (own === null) return
    const place = { ...this.#watched, tenant: own.name }
    for (const whole of rollouts.sort((a, b) => a.updatedAt.localeCompare(b.updatedAt))) {
      const { id, state, updatedAt } = whole
      const rollout = partIn(whole, place, !place.inherits)
      const entry = this.known.started.find((each) => each.id === id)
      const isTold = rollout !== null && (entry !== undefined || await this.#isHidden(id))
      if (isTold && entry === undefined) {
        this.#remember(id, { id })
        yield noticeOf('started', rollout, own.name)
      }
      if (!isRolling(whole)) this.#remember(id, null)
      if (state === 'aborted' && updatedAt > this.known.since) this.known = { ...this.known, since: updatedAt }
      if (isTold && state === 'aborted') yield noticeOf('aborted', rollout, own.name)
      if (!isTold || state !== 'paused' || entry?.pausedAt === updatedAt || now - Date.parse(updatedAt) < pauseMs) continue
      this.#remember(id, { id, pausedAt: updatedAt })
      if (!isFrozen) yield noticeOf('paused', rollout, own.name)
    }
  }

  /** Returns the rollouts that run, that were aborted, or that have ended after the message of their start. */
  async #read (): Promise<RolloutPart[]> {
    if ((await this.#get<Caller>('/whoami')).read.includes('*')) return []
    const read = (parameters: Record<string, string>) => (
      readTenantRollouts(this.#get, this.#watched.tenantId, parameters))
    const rollouts = await read({ since: this.known.since })
    for (const { id } of this.known.started.filter((known) => !rollouts.some((each) => each.id === known.id))) {
      const found = await read({ id: String(id) })
      if (found.length === 0) this.#remember(id, null)
      rollouts.push(...found)
    }
    return rollouts
  }

  async #isHidden (id: number): Promise<boolean> {
    return await this.#watched.read(`/rollouts/${id}`).catch(nullIfRefused) === null
  }

  #remember (id: number, entry: KnownRollouts['started'][number] | null): void {
    const others = this.known.started.filter((each) => each.id !== id)
    this.known = { ...this.known, started: entry === null ? others : [...others, entry] }
  }
}

function noticeOf (type: 'started' | 'paused' | 'aborted', rollout: RolloutPart, tenant: string): Notice {
  const { id, author, message, startedAt, updatedAt } = rollout
  const isStart = type === 'started'
  const timestamp = isStart ? startedAt : updatedAt
  const head = `Rollout ${id} was ${type}${isStart && author !== undefined ? ` by ${author}` : ''} for ${tenant}`
  const hidden = `The reason is visible only to the readers of all its tenants.${author === undefined ? '' : ` Ask ${author}.`}`
  const reason = rollout.reason === undefined ? hidden : `Reason: ${rollout.reason}`
  return {
    type,
    id: `${type}-${id}-${timestamp}`,
    timestamp,
    lines: [head, message && `"${message}"`, withCommitLink(commitText(rollout), rollout), isStart ? undefined : reason]
      .filter((line) => line !== undefined),
    page: `rollouts/${id}`,
    fields: { tenants: [tenant], author, rollout: id, ...commitOf(rollout), message },
    changes: [],
    changeCount: 0,
    changeLines: keyLines(inTenant(isStart ? { ...rollout, state: 'running' } : rollout, tenant)).map(escapeLine),
  }
}

import { isWithin } from '../../../model/names.ts'
import type { ProtectionList } from '../../../presentation/protection.ts'
import { callOf, nullIfRefused, RejectedError, type StreamCall } from '../../api/call.ts'
import { readJson } from '../../api/raw-json.ts'

/** How a write passes the protections and freezes. */
export type Passage = 'direct' | 'rollout' | 'emergency'

export interface DryRun {
  path: string
  body: object
}

/** A long history has no hints for its older writes in a protected or frozen place. */
const checksMax = 20

/** Asks the node whether a hint works under protections and freezes. Only the node knows which undo passes them. */
export class HistoryGuards {
  readonly #send: StreamCall
  readonly #tenants: string[]
  #checks = 0

  static async read (send: StreamCall): Promise<HistoryGuards> {
    const list = await readJson<ProtectionList>(send, '/protections').catch(nullIfRefused)
    return new HistoryGuards(send, [...list?.protections ?? [], ...list?.freezes ?? []].map(({ tenant }) => tenant))
  }

  constructor (send: StreamCall, tenants: string[]) {
    this.#send = send
    this.#tenants = tenants
  }

  /** @param tenants `*` stands for any tenant */
  concern (tenants: string[]): boolean {
    return tenants.some((name) => this.#tenants.some((other) => name === '*' || isWithin(name, other) || isWithin(other, name)))
  }

  /** Returns null if the write is not known to work. */
  async passageOf (tenants: string[], { path, body }: DryRun): Promise<Passage | null> {
    if (!this.concern(tenants)) return 'direct'
    if (++this.#checks > checksMax) return null
    const refusalOf = (more: object) => callOf(this.#send)('POST', path, { ...body, ...more, dryRun: true })
      .then(() => null, (error: unknown) => {
        if (error instanceof RejectedError) return error.code
        throw error
      })
    const refusal = await refusalOf({})
    if (refusal === 'STAGES_REQUIRED') return await refusalOf({ rollout: true }) === null ? 'rollout' : null
    return refusal === null ? 'direct' : refusal === 'TENANT_FROZEN' ? 'emergency' : null
  }
}

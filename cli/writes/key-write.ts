import { stdout } from 'node:process'
import { json as jsonOf } from 'node:stream/consumers'
import type { PatchType } from '../../model/json/patch/index.ts'
import { jsonWith } from '../../model/json/raw-json.ts'
import type { WrittenKey } from '../../presentation/responses.ts'
import { openStreamCall, type StreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { findEffective, inheriting, type EffectiveValue } from '../api/inheritance.ts'
import { explainMissingExpiry, explainMissingPatches } from '../api/old-node.ts'
import { keyPath } from '../api/paths.ts'
import type { Target } from '../api/target.ts'
import type { Outcome, WriteMode } from '../api/write-plan.ts'
import { isTemporary } from '../terminal/expiry.ts'
import { printRevision } from '../terminal/print-revision.ts'
import { timeText } from '../terminal/time.ts'
import { ChangeSender } from './change-sender.ts'
import { expiryOf, warnAboutRemovedExpiry, warnAboutReplacedValue } from './expiry-warnings.ts'
import { writeIfLocked } from './if-lock.ts'
import type { WriteOptions } from './write-options.ts'

export interface NewValue {
  /** JSON text. */
  data: Buffer
  /** The revision that the key must still have. 0 if it must not exist. */
  ifRevision: number | undefined
}

/** The steps from which `put`, `patch` and `edit` make their plans. */
export class KeyWrite {
  readonly #target: Target
  readonly #key: string
  readonly #options: WriteOptions
  readonly #sender: ChangeSender
  /** Undefined until a warning needs it. */
  #current: Promise<EffectiveValue | null> | undefined

  constructor (target: Target, key: string, options: WriteOptions) {
    this.#target = target
    this.#key = key
    this.#options = options
    this.#sender = new ChangeSender(options)
  }

  async preview (value: NewValue, mode: WriteMode): Promise<void> {
    await this.#warnIfTemporary()
    await this.#sender.preview([this.#changeOf(value)], mode)
  }

  async submit (value: NewValue, mode: WriteMode): Promise<Outcome> {
    await this.#warnIfTemporary()
    return await this.#sender.submit([this.#changeOf(value)], mode)
  }

  /** Writes a value directly, and prints the revision. */
  async put (value: NewValue): Promise<Outcome> {
    return await this.#write((send) => (
      this.#options.ifLock ? this.#sendIfLocked(send, value) : this.#sendPut(send, value)))
  }

  /** Patches the value directly, and prints the revision. */
  async patch (type: PatchType, text: string, ifRevision: number | undefined): Promise<Outcome> {
    const headers = { 'content-type': type, ...conditionOf(ifRevision) }
    const path = `${keyPath(this.#target, this.#key)}?${patchQueryOf(this.#options)}`
    return await this.#write(async (send) => {
      const response = inheriting(send)('PATCH', path, headers, text)
      const { body } = await response.catch(explainMissingPatches)
      return await jsonOf(body) as WrittenKey
    })
  }

  /** Warns if a put without an expiry replaces a temporary value. */
  async warnIfMadePermanent (): Promise<void> {
    if (isTemporary(expiryOf(this.#options))) return
    warnAboutRemovedExpiry(await this.#readCurrent())
  }

  async #warnIfTemporary (): Promise<void> {
    const expiry = expiryOf(this.#options)
    if (!isTemporary(expiry)) return
    warnAboutReplacedValue(this.#target, this.#key, await this.#readCurrent(), expiry)
  }

  async #readCurrent (): Promise<EffectiveValue | null> {
    const send = await openStreamCall(this.#options.url)
    this.#current ??= findEffective(send, this.#target, this.#key)
    return await this.#current
  }

  async #write (request: (send: StreamCall) => Promise<WrittenKey>): Promise<Outcome> {
    const { url, json } = this.#options
    await this.#warnIfTemporary()
    const pending = await this.#sender.listRollouts()
    const written = await request(await openStreamCall(url)).catch(explainMissingExpiry)
    await pending.warn([], [{ ...this.#target, key: this.#key }])

    const { revision, expiresAt } = written
    printRevision(written, json)
    const showsExpiry = expiresAt !== undefined && stdout.isTTY && !json
    if (showsExpiry) stdout.write(`expires at ${timeText(expiresAt)}\n`)
    return { type: 'applied', write: { ...this.#target, previous: revision - 1, revision } }
  }

  async #sendPut (send: StreamCall, { data, ifRevision }: NewValue): Promise<WrittenKey> {
    const { tag, message } = this.#options
    const content = jsonWith({ tags: tag, message, ...expiryOf(this.#options) }, { data })
    const headers = { 'content-type': 'application/json', ...conditionOf(ifRevision) }
    const { body } = await send('PUT', keyPath(this.#target, this.#key), headers, content)
    return await jsonOf(body) as WrittenKey
  }

  async #sendIfLocked (send: StreamCall, value: NewValue): Promise<WrittenKey> {
    const { tag, message } = this.#options
    const [written] = await writeIfLocked(send, [this.#changeOf(value)], { tags: tag, message })
    return written!
  }

  #changeOf ({ data, ifRevision }: NewValue): Change {
    return {
      type: 'put',
      ...this.#target,
      key: this.#key,
      ...ifRevision !== undefined && { ifRevision },
      ...expiryOf(this.#options),
      data,
    }
  }
}

function conditionOf (revision: number | undefined): Record<string, string> {
  if (revision === undefined) return {}
  return revision === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` }
}

function patchQueryOf (options: WriteOptions): URLSearchParams {
  const { tag: tags = [], message } = options
  const { ttlSeconds, keepPrevious } = expiryOf(options)
  const query = new URLSearchParams()
  for (const tag of tags) query.append('tag', tag)
  if (message !== undefined) query.set('message', message)
  if (ttlSeconds !== undefined) query.set('ttlSeconds', String(ttlSeconds))
  if (keepPrevious) query.set('keepPrevious', 'true')
  return query
}

/* Elects one controller. The rules are those of k8s.io/client-go/tools/leaderelection. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { V1Lease } from '@kubernetes/client-node'
import { ExplainedError } from '../../../../../lib/explained-error.ts'
import { printWarning } from '../../../../terminal/print-warning.ts'
import { KubernetesError, type Api } from './api.ts'

const name = 'changewell-controller'
const noteAnnotation = 'changewell.io/consumers'

/** Another controller takes over a Lease that has not changed for this time. */
const durationSeconds = 15
/** The holder stops this long after its last renewal, and so before another one starts. */
const heldMs = 10_000
const roundMs = 2000
const timeoutMs = 5000

export class Lease {
  /** A text that each holder passes on to the next one. */
  note = ''
  readonly #api: Api
  readonly #identity: string
  #heldUntil = 0
  #isReleased = false
  #isTaken = false
  /** The time at which this process first saw a version. The clocks of others do not count. */
  #seen = { version: '', at: 0 }
  /** Saves the holder a read before each renewal. */
  #writtenVersion: string | undefined
  #problem = ''

  constructor (api: Api, identity: string) {
    this.#api = api
    this.#identity = identity
  }

  get isHeld (): boolean {
    return !this.#isReleased && performance.now() < this.#heldUntil
  }

  /** @param onStandby called while another controller holds the Lease */
  async acquire (onStandby: () => void): Promise<void> {
    for (await this.#renew(); !this.isHeld; await this.#renew()) {
      if (this.#isTaken) onStandby()
      await sleep(roundMs)
    }
  }

  /**
   * Renews the Lease until the signal aborts, and then releases it.
   *
   * @throws ExplainedError if the Lease is lost
   */
  async keep (signal: AbortSignal): Promise<void> {
    while (await sleep(roundMs, true, { signal }).catch(() => false)) {
      if (this.isHeld) await this.#renew()
      if (!this.isHeld) throw new ExplainedError(`lost the Lease ${name}. ${this.#problem}`.trim())
    }
    this.#isReleased = true
    await this.#renew()
  }

  async #renew (): Promise<void> {
    const startedAt = performance.now()
    try {
      const version = this.#writtenVersion ?? await this.#read()
      // After a failure, the Lease can have any version.
      this.#writtenVersion = undefined
      this.#writtenVersion = await this.#write(version)
      this.#heldUntil = startedAt + heldMs
      this.#problem = ''
    } catch (error) {
      const { message } = error as Error
      if (message !== this.#problem) printWarning(`cannot take the Lease ${name}: ${message}`)
      this.#problem = message
    }
  }

  /** Returns the version, or undefined without a Lease. Throws if another controller holds it. */
  async #read (): Promise<string | undefined> {
    const found = await this.#api.call<V1Lease>({ verb: 'get', kind: 'Lease', name, timeoutMs })
      .catch((error) => {
        if (error instanceof KubernetesError && error.status === 404) return undefined
        throw error
      })
    if (found === undefined) return undefined
    const { resourceVersion: version = '', annotations } = found.metadata!
    if (version !== this.#seen.version) this.#seen = { version, at: performance.now() }
    const holder = found.spec?.holderIdentity ?? ''
    const hasExpired = performance.now() > this.#seen.at + durationSeconds * 1000
    this.#isTaken = holder !== '' && holder !== this.#identity && !hasExpired
    if (this.#isTaken) {
      // A person can edit or delete the Lease before its time is up.
      this.#heldUntil = 0
      throw new Error(`${holder} holds it`)
    }
    const isFirstTime = this.#heldUntil === 0
    if (isFirstTime) this.note = annotations?.[noteAnnotation] ?? ''
    return version
  }

  /** Returns the new version. Fails if the Lease no longer has the given one. */
  async #write (resourceVersion: string | undefined): Promise<string> {
    const body = {
      metadata: { name, resourceVersion, annotations: { [noteAnnotation]: this.note } },
      spec: {
        holderIdentity: this.#isReleased ? '' : this.#identity,
        leaseDurationSeconds: durationSeconds,
        // This field needs microseconds.
        renewTime: new Date().toISOString().replace('Z', '000Z'),
      },
    }
    const verb = resourceVersion === undefined ? 'create' : 'update'
    const written = await this.#api.call<V1Lease>({ verb, kind: 'Lease', name, body, timeoutMs })
    return written.metadata!.resourceVersion!
  }
}
